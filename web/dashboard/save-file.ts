/** Lets the browser download a file. Its name is `stem`, the time in UTC, and `extension`. */
export function saveFile(content: Blob, stem: string, at: number, extension: string): void {
  const link = document.createElement("a");
  link.href = URL.createObjectURL(content);
  link.download = `${stem}-${new Date(at).toISOString().slice(0, 19).replaceAll(":", "-")}.${extension}`;
  link.click();
  setTimeout(() => URL.revokeObjectURL(link.href), 10_000);
}
