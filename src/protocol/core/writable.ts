/**
 * Lets a class assign its own `readonly` fields, through a private alias of `this`.
 *
 * Other classes can read such a field, but the compiler makes them call a method to change it. A getter would do the
 * same, at the cost of a function call for each read, and these fields are read many times per message.
 */
export type Writable<Owner> = { -readonly [Key in keyof Owner]: Owner[Key] };
