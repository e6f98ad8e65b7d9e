/** The exit codes of all commands. `docs/cli/README.md` explains them to users. */

/** Success, or the user ended the program (Ctrl-C, SIGTERM, `q`). */
export const exitFine = 0;

/** `up` has missing deliveries, `sim` found a violated guarantee, or an error has no code of its own. */
export const exitFailed = 1;

/** Wrong usage: an unknown command or option, an invalid value, or a message that is too large. */
export const exitUsage = 2;

/** Another program has the port. */
export const exitPortTaken = 3;

/** The port is not allowed for this user, or this machine has no such address. */
export const exitPortForbidden = 4;

/** The list of seeds or the identity file can't be read, is empty, or is invalid. */
export const exitConfig = 5;

/** A trace, a picture, an overlay or the export of a queue or store can't be written. */
export const exitUnwritable = 6;

/** No other peer was found, or none that serves the topic, queue or store. */
export const exitAlone = 7;

/** An acknowledgement, an answer, or the messages of `--count` did not arrive in time. */
export const exitTimeout = 8;

/** All seeds and peers found belong to another network, or have another secret. */
export const exitWrongNetwork = 9;

/** The admin endpoint would be open to other machines without a token, or its token cannot be used. */
export const exitToken = 10;

/** Ended before the work was done: by a second Ctrl-C, or by the first one during the work. 128 + SIGINT. */
export const exitInterrupted = 130;
