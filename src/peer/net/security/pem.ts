/** Reads PEM (RFC 7468) as it comes out of files, templates and variables. TLS libraries take only its strict form. */

/** One key or certificate. */
export interface PemBlock {
  /** Such as `CERTIFICATE`. */
  readonly label: string;
  /** The block in strict form. It has no content if its END line is missing, so that parsing it fails. */
  readonly text: string;
  /** Whether it needs a passphrase. */
  readonly isEncrypted: boolean;
}

/**
 * The blocks in a string. They may be joined without a line end, be indented, or have spaces or a written `\n` for
 * their line ends. Text between them is ignored.
 */
export function pemBlocks(text: string): PemBlock[] {
  return text.split(/(?=-----BEGIN )/).flatMap((piece) => {
    const [, label, body = ""] = /^-----BEGIN ([A-Z\d ]+)-----(?:(.*?)-----END \1-----)?/s.exec(piece) ?? [];
    if (label === undefined) return [];
    const isEncrypted = label.startsWith("ENCRYPTED ") || body.includes("Proc-Type: 4,ENCRYPTED");
    return { label, text: pemOf(label, body.replace(/\\[rn]|\s/g, "")), isEncrypted };
  });
}

/** The first private key in a string. */
export function privateKeyBlock(text: string): PemBlock | undefined {
  return pemBlocks(text).find(({ label }) => label.endsWith("PRIVATE KEY"));
}

/** A block in strict form. */
export function pemOf(label: string, base64: string): string {
  return `-----BEGIN ${label}-----\n${base64.replace(/.{1,64}/g, "$&\n")}-----END ${label}-----\n`;
}

/** The error message for a key with a passphrase, to be appended to the option's name. */
export const encryptedKeyFault =
  'is encrypted with a passphrase: decrypt it with "openssl pkey -in <file> -out <new file>"';
