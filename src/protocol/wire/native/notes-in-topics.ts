/**
 * Encodes notes as extra entries in a batch's topic list, which no message refers to. Broadcasts and signed frames use
 * this form, because a signature covers the topic list, and has no field for notes.
 */
import { maxTextBytes } from "./byte-writer.ts";

/** Appends the notes to a topic list. They are joined with line breaks, and cut into entries of at most 255 bytes. */
export function withNotes(topics: readonly string[], notes: readonly string[]): string[] {
  const text = notes.join("\n");
  const list = [...topics];
  for (let at = 0; at < text.length; at += maxTextBytes) list.push(text.slice(at, at + maxTextBytes));
  return list;
}

/** The length of the list that {@link withNotes} makes. */
export function lengthWithNotes(topics: readonly string[], notes: readonly string[]): number {
  let bytes = notes.length - 1;
  for (let i = 0; i < notes.length; i++) bytes += notes[i]!.length;
  return topics.length + Math.ceil(bytes / maxTextBytes);
}

/** The notes of `count` messages, in a list of which the first `topicCount` entries are topics. */
export function notesIn(list: readonly string[], topicCount: number, count: number): string[] {
  return list.slice(topicCount).join("").split("\n", count);
}
