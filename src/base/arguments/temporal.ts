/**
 * Recognises the values of Temporal by their tag, and never uses the global object. So Dlock runs where Temporal is
 * missing, compiles without its types, and accepts the values of a polyfill.
 */

/** A value of the class `Temporal[Type]`, such as a `Temporal.Duration`. */
export interface TemporalValue<Type extends string> {
  /** Tells it from other objects, without the types of Temporal. */
  readonly [Symbol.toStringTag]: `Temporal.${Type}`;
}

/** The members that Dlock reads. */
interface TemporalMembers {
  Duration: {
    readonly years: number;
    readonly months: number;
    readonly weeks: number;
    with(fields: { weeks: number }): TemporalMembers['Duration'];
    total(unit: 'milliseconds'): number;
  };
  Instant: { readonly epochMilliseconds: number };
  ZonedDateTime: { readonly epochMilliseconds: number };
  PlainDate: object;
  PlainYearMonth: object;
}

/** Whether the value has one of these types. */
export function isTemporal<Type extends keyof TemporalMembers>(
  value: unknown,
  ...types: readonly Type[]
): value is TemporalValue<Type> & TemporalMembers[Type] {
  const tag = Object(value)[Symbol.toStringTag];
  return types.some((type) => tag === `Temporal.${type}`);
}
