/** A paragraph. Words between stars are emphasized. */
export function Paragraph({ text }: { readonly text: string }) {
  return <p>{text.split("*").map((part, index) => (index % 2 === 0 ? part : <em key={part}>{part}</em>))}</p>;
}
