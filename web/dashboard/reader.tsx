/** A dialog that shows the whole of a value for which a list has too little space. */
import { signal } from "@preact/signals";
import { useEffect, useRef } from "preact/hooks";
import { printableText } from "./escapes.ts";
import { formatBytes, sentence } from "./format.ts";
import { indentedJson } from "./queues/indented-json.ts";

/** Bytes as the endpoint sends them: as text, or else in Base64. */
export interface Value {
  readonly text: string | null;
  readonly base64?: string | null;
  readonly bytes?: number;
}

interface Reading {
  readonly title: string;
  readonly value?: Value;
  readonly failure?: string;
}

const reading = signal<Reading | undefined>(undefined);

/** Opens the dialog. */
export async function read(title: string, value: Value | Promise<Value>): Promise<void> {
  const loading = { title };
  reading.value = loading;
  const result = await Promise.resolve(value).then(
    (whole) => ({ value: whole }),
    (error: Error) => ({ failure: error.message }),
  );
  if (reading.value === loading) reading.value = { title, ...result };
}

/** The dialog, while it is open. */
export function Reader() {
  return reading.value === undefined ? null : <Dialog {...reading.value} />;
}

function Dialog({ title, value, failure }: Reading) {
  const dialog = useRef<HTMLDialogElement>(null);
  useEffect(() => dialog.current!.showModal(), []);
  const onClose = () => {
    reading.value = undefined;
  };
  return (
    <dialog ref={dialog} class="reader" aria-label="Whole value" onClose={onClose}>
      <header>
        <h2>{printableText(title)}</h2>
        <button type="button" class="close" aria-label="Close" onClick={() => dialog.current!.close()}>
          ✕
        </button>
      </header>
      {failure !== undefined ? (
        <p class="bad" role="alert">
          {sentence(printableText(failure))}
        </p>
      ) : value === undefined ? (
        <p class="why">Loading …</p>
      ) : (
        <>
          <p class="why">{formOf(value)}</p>
          <pre>{shownValue(value)}</pre>
        </>
      )}
    </dialog>
  );
}

/** A value's size and encoding: `1.2 kB, binary, in Base64`. */
export function formOf({ text, bytes }: Value): string {
  const size = bytes === undefined ? [] : [bytes === 0 ? "empty" : formatBytes(bytes)];
  return [...size, ...(text === null ? ["binary, in Base64"] : [])].join(", ");
}

/** A value for reading, with JSON indented. */
export function shownValue({ text, base64 }: Value): string {
  return text === null ? (base64 ?? "") : printableText(indentedJson(text));
}
