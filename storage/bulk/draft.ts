/**
 * A mutable object whose optional fields are set one by one. This is for objects that are created
 * for every batch or append, where spread syntax would take microseconds.
 */
export type Draft<Made> = { -readonly [Field in keyof Made]: Made[Field] };
