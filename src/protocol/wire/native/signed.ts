/** Signatures on statements that others pass on. A peer signs the bytes as they travel, without the signature. */
import type { Batch } from "../../core/model/batch.ts";
import type { PeerId } from "../../core/model/identity.ts";
import { proofBytes } from "../../core/model/record.ts";
import { noSignatures, type Signatures, type Statement } from "../../core/model/signatures.ts";
import { encodeBatch, type Prover, ReceivedBatch, sealedBatch } from "./batch.ts";
import { ByteWriter } from "./byte-writer.ts";
import { unsignedAccusation, unsignedRecord } from "./directory-fields.ts";
import { directFields, packProof, record, unpackProof, unsignedEntry } from "./fields.ts";
import { unsignedTopicPage } from "./topic-fields.ts";

const unsignedDirect = record(directFields);

/** For networks without a secret. Batches are encoded at once, like signed ones, so that history keeps only bytes. */
export const unsigned: Signatures = {
  ...noSignatures,
  seal: sealedBatch,
  sign: <Own extends Statement>(statement: Own) =>
    "messages" in statement ? (sealedBatch(statement) as Own) : statement,
};

/** Signs a statement. */
export function withProof<Own extends Statement>(statement: Own, proofOf: Prover): Own {
  if ("messages" in statement) return sealedBatch(statement, proofOf) as Batch as Own;
  const proof = proofOf(bytesOf(statement));
  const isPacked = "hasLeft" in statement || "entries" in statement;
  return { ...statement, proof: isPacked ? packProof(proof) : proof };
}

/** The peer that should have signed a statement, the signed bytes, and the signature, if there is one. */
export function signedPartOf(statement: Statement): {
  readonly signer: PeerId;
  readonly bytes: Uint8Array;
  readonly proof: Uint8Array | undefined;
} {
  if (!("messages" in statement)) {
    const proof = typeof statement.proof === "string" ? unpackProof(statement.proof) : statement.proof;
    return { signer: signerOf(statement), bytes: bytesOf(statement), proof };
  }
  const bytes = encodeBatch(statement);
  const isSigned = statement instanceof ReceivedBatch && statement.isSigned;
  const end = isSigned ? bytes.length - proofBytes : bytes.length;
  return {
    signer: statement.origin,
    bytes: bytes.subarray(0, end),
    proof: isSigned ? bytes.subarray(end) : undefined,
  };
}

function signerOf(statement: Exclude<Statement, Batch>): PeerId {
  if ("subject" in statement) return statement.accuser;
  if ("key" in statement) return statement.origin;
  return "batch" in statement ? statement.batch.origin : statement.id;
}

/**
 * The bytes to sign. A prefix for each kind of statement provides domain separation, so that a signature is not valid
 * for another kind. A batch needs none, because it starts with its signer's id.
 */
function bytesOf(statement: Exclude<Statement, Batch>): Uint8Array {
  const to = new ByteWriter();
  if ("subject" in statement) {
    to.text("hearsay accusation");
    unsignedAccusation.write(to, statement);
  } else if ("key" in statement) {
    to.text("hearsay entry");
    unsignedEntry.write(to, statement);
  } else if ("entries" in statement) {
    to.text("hearsay topics");
    unsignedTopicPage.write(to, statement);
    return Buffer.concat(to.take());
  } else if ("batch" in statement) {
    to.text("hearsay direct");
    unsignedDirect.write(to, statement);
    return Buffer.concat([...to.take(), encodeBatch(statement.batch)]);
  } else {
    to.text("hearsay record");
    unsignedRecord.write(to, statement);
  }
  return to.take()[0]!;
}
