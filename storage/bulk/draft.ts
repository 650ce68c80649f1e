/**
 * An object while its optional fields are set one by one. For what is made for every batch or
 * append: spreading them in takes microseconds.
 */
export type Draft<Made> = { -readonly [Field in keyof Made]: Made[Field] };
