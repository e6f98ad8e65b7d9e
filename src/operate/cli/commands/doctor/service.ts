/** Reads the settings of the service that `hearsay doctor` examines, and checks those that need no network. */
import { accessSync, constants, existsSync } from "node:fs";
import { dirname } from "node:path";
import ms from "ms";
import { isLocalIp } from "../../../../peer/net/addresses/socket-address.ts";
import { resolveName } from "../../../../peer/net/diagnostics/address-probe.ts";
import { ExposedError } from "../../../../peer/net/errors.ts";
import { checkExposure, isConfined } from "../../../../peer/net/security/exposure.ts";
import { createIdentity } from "../../../../peer/net/security/keys.ts";
import type { Security } from "../../../../peer/net/security/security.ts";
import { loadIdentity } from "../../../../peer/storage/identity-file.ts";
import { isWildcard, joinAddress } from "../../../../protocol/core/model/address.ts";
import type { PeerId } from "../../../../protocol/core/model/identity.ts";
import { environment, listenPlace, reachableAddress } from "../../../../runtime/environment.ts";
import { nativeSecurity } from "../../../../runtime/native-security.ts";
import { failureOf } from "../../failure.ts";
import type { ObserverOptions } from "../../observer.ts";
import { type Contacts, impliedConfig, readContacts } from "../../options/contacts.ts";
import { secretOf } from "../../options/security.ts";
import type { Findings } from "./findings.ts";

/** The options of `hearsay doctor`. `port`, `host`, `advertise` and `identity` are those of the service. */
export interface DoctorOptions extends ObserverOptions {
  readonly envFile?: string;
}

/** The settings of the service, from flags and variables. */
export interface Settings extends Contacts {
  readonly network: string;
  /** The ports that the service may listen on. Empty if it takes any free port. */
  readonly ports: readonly number[];
  /** The interface that the service listens on. Undefined for all interfaces. */
  readonly host: string | undefined;
  /** An IP or a name, with or without a port. */
  readonly advertise: string | undefined;
}

/** The settings, and the credentials needed to connect as the service would. */
export interface Service extends Settings {
  /** The credentials to dial with: the service's secret or certificate, combined with a new identity. */
  readonly security: Security | undefined;
  /** Whether the service must not dial other machines, because it is given no secret. */
  readonly isConfined: boolean;
  /** The id in the service's identity file, if that file exists. */
  readonly id: PeerId | undefined;
  readonly timeoutMs: number;
}

/**
 * A certificate that expires within this time gets a warning, matching the alert `HearsayCertificateExpiring` in
 * deploy/.
 */
const expiringMs = 86_400_000;

/** A service that seems to have no contacts may name a directory in its code, or in a variable that this shell lacks. */
const directoryAdvice = "if the service has a data directory, name it here with --data-dir";

/** Checks the settings, credentials and identity file. Returns undefined if the service can't start with them. */
export async function examineSettings(options: DoctorOptions, findings: Findings): Promise<Service | undefined> {
  const settings = await readSettings(options, findings);
  const secured = await checkSecurity(options, settings, findings);
  const id = options.identity === undefined ? undefined : await checkIdentity(options.identity, findings);
  return settings && secured && { ...settings, ...secured, id, timeoutMs: options.timeout };
}

async function readSettings(options: DoctorOptions, findings: Findings): Promise<Settings | undefined> {
  let settings: Settings;
  try {
    const { network = environment.network, advertise = environment.advertise } = options;
    const { port = 0, lastPort = port, host } = listenPlace(options);
    const ports = port === 0 ? [] : Array.from({ length: lastPort - port + 1 }, (_none, index) => port + index);
    const isOneInterface = host !== undefined && !isWildcard(joinAddress(host, 1)!);
    const listen = { ports, host: isOneInterface ? host : undefined };
    settings = { ...(await contactsOf(options, findings)), network, advertise, ...listen };
  } catch (error) {
    const remedy = "correct this setting. The service does not start with it";
    findings.problem("settings", { cause: "bad-setting", text: failureOf(error).message, remedy });
    return undefined;
  }
  const { seeds, peers, host } = settings;
  findings.ok("settings", settingsText(settings));
  if (seeds.length + peers.length === 0) {
    findings.warning("settings", {
      cause: "no-contacts",
      text: "no seed or peer is given, so the service stays alone until another peer dials it",
      remedy: `${directoryAdvice}. Otherwise, unless it is the first peer, set HEARSAY_SEEDS or HEARSAY_PEERS`,
    });
  }
  if (host === undefined) return settings;
  const ips = await resolveName(host, options.timeout);
  if (typeof ips !== "string" && ips.some(isLocalIp)) return settings;
  findings.problem("settings", {
    cause: "no-such-interface",
    text: `the service can't listen on ${host}: this machine has no such address`,
    remedy: "put only the port into HEARSAY_LISTEN, and an external address into HEARSAY_ADVERTISE",
  });
  return { ...settings, host: undefined };
}

/** Commands read `config.txt` implicitly but the library does not, so the service may not know the contacts in it. */
async function contactsOf(options: DoctorOptions, findings: Findings): Promise<Contacts> {
  const implied = impliedConfig(options);
  if (implied === undefined) return readContacts(options);
  if (options.envFile !== undefined) {
    findings.ok("settings", `not used: this folder's ${implied}. If the service reads it, add --config ${implied}`);
    return { seeds: [], peers: [] };
  }
  findings.warning("settings", {
    cause: "no-contacts",
    text: `only this folder's ${implied} names seeds: commands read that file, but createPeer does not`,
    remedy: `${directoryAdvice}. Otherwise set HEARSAY_SEEDS for it. If it reads the file, add --config ${implied} here`,
  });
  return readContacts(options);
}

function settingsText({ network, seeds, peers, ports, host, advertise }: Settings): string {
  const portText =
    ports.length > 1 ? `ports ${ports[0]}-${ports.at(-1)}` : ports.length > 0 ? `port ${ports[0]}` : "any port";
  return [
    `network "${network}"`,
    ...(seeds.length > 0 ? [`seeds ${seeds.join(", ")}`] : []),
    ...(peers.length > 0 ? [`peers ${peers.join(", ")}`] : []),
    `listens on ${portText}${host === undefined ? "" : ` of ${host}`}`,
    ...(advertise === undefined ? [] : [`advertises ${advertise}`]),
  ].join("; ");
}

async function checkSecurity(
  options: DoctorOptions,
  settings: Settings | undefined,
  findings: Findings,
): Promise<Pick<Service, "security" | "isConfined"> | undefined> {
  try {
    const given = secretOf(options);
    if (settings !== undefined) {
      const advertise = settings.advertise === undefined ? undefined : reachableAddress(settings.advertise, 1);
      checkExposure(given, {
        host: listenPlace(options).host,
        advertise,
        contacts: [...settings.seeds, ...settings.peers],
      });
    }
    const security = await nativeSecurity(given, createIdentity(), "client", (text) => {
      const remedy = "use the same value on all peers, preferably without quotation marks";
      findings.warning("security", { cause: "quoted-secret", text, remedy });
    });
    reportSecurity(security, findings);
    return { security, isConfined: isConfined(given) };
  } catch (error) {
    if (error instanceof ExposedError) {
      const remedy =
        "give the service the network's secret, in HEARSAY_SECRET or HEARSAY_SECRET_FILE, or with --secret-file";
      findings.problem("security", { cause: "no-secret", text: error.danger, remedy });
    } else {
      const remedy = "correct the secret or the files. The service does not start with them";
      findings.problem("security", { cause: "bad-credentials", text: failureOf(error).message, remedy });
    }
    return undefined;
  }
}

function reportSecurity(security: Security | undefined, findings: Findings): void {
  const expiresAt = security?.expiresAt;
  if (security === undefined) findings.ok("security", "no secret: links are not encrypted");
  else if (security.generatedFor !== undefined) {
    findings.ok("security", `the service stays on this machine, with a secret generated for ${security.generatedFor}`);
  } else if (expiresAt === undefined) findings.ok("security", `fingerprints: ${security.secrets.join(", ")}`);
  else if (expiresAt - Date.now() > expiringMs) {
    findings.ok("security", `the certificate is valid until ${new Date(expiresAt).toISOString()}`);
  } else {
    const text = `the certificate expires in ${ms(expiresAt - Date.now(), { long: true })}`;
    findings.warning("security", { cause: "expiring", text, remedy: "renew its files. The service needs no restart" });
  }
}

/** Checks the identity file without creating it, because a new file would belong to the user who runs this command. */
async function checkIdentity(path: string, findings: Findings): Promise<PeerId | undefined> {
  try {
    if (existsSync(path)) {
      const { id } = await loadIdentity(path);
      findings.ok("identity", `${path} has the id ${id}`);
      return id;
    }
    accessSync(dirname(path), constants.W_OK | constants.X_OK);
    findings.ok("identity", `${path} does not exist yet: the service creates it`);
  } catch (error) {
    const { code, message, syscall } = error as NodeJS.ErrnoException;
    const why = code === "ENOENT" ? "its folder does not exist" : "this user may not write to its folder";
    findings.problem("identity", {
      cause: "bad-identity",
      text: syscall === "access" ? `the identity file ${path} cannot be created: ${why}` : message,
      remedy: "give the service a file that only its user can read, or a folder in which it can create one",
    });
  }
  return undefined;
}
