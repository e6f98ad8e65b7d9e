import { useState } from "preact/hooks";
import type { ActionName } from "../../src/operate/http/schemas.ts";
import { isLivingPeer } from "../graph/picture.ts";
import type { ActionClient } from "./action-client.ts";
import { GuardedButton } from "./guarded-button.tsx";
import { actions, disabledReason, isClassic, network, picture, selected, self } from "./state.ts";

/** The network-wide actions that this endpoint supports. They are disabled while it is disconnected. */
export function ActionsView({ actionClient }: { readonly actionClient: ActionClient }) {
  const why = disabledReason("publish");
  return (
    <section class="card actions" aria-label="Actions">
      <h2>Actions</h2>
      {actions.value.has("publish") ? <PublishForm actionClient={actionClient} /> : null}
      <div class="buttons">
        <ActionButton action="add-peer" label="Add a peer" run={() => actionClient.addPeers(1)} />
        <ActionButton
          action="partition"
          label="Partition"
          run={() => actionClient.partition(half())}
          title="Split the network into two halves"
        />
        <ActionButton action="heal" label="Heal" run={() => actionClient.heal()} title="Restore all cut paths" />
      </div>
      {why === undefined ? null : <p class="why">{why}</p>}
    </section>
  );
}

interface ActionButtonProps {
  readonly action: ActionName;
  readonly label: string;
  readonly title?: string;
  readonly run: () => Promise<boolean>;
}

/** A button for an action, if the endpoint has it. */
export function ActionButton({ action, label, title, run }: ActionButtonProps) {
  if (!actions.value.has(action)) return null;
  const why = disabledReason(action);
  return (
    <GuardedButton disabled={why !== undefined} title={why ?? title ?? label} run={run}>
      {label}
    </GuardedButton>
  );
}

function PublishForm({ actionClient }: { readonly actionClient: ActionClient }) {
  // In an application, a message may trigger real work, so only test networks get a default topic.
  const [topic, setTopic] = useState(self.value?.kind === "network" ? "demo" : "");
  const [text, setText] = useState("");
  const [isBusy, setBusy] = useState(false);
  const why = disabledReason("publish");
  const speaker = publisherOf();
  // Classic messages have no topic.
  const hasTopic = !isClassic.value && network.value?.peers.find(({ name }) => name === speaker)?.dialect !== "classic";
  const isComplete = (!hasTopic || topic.trim() !== "") && text.trim() !== "";
  const onSubmit = async (event: Event) => {
    event.preventDefault();
    if (!isComplete || isBusy) return;
    setBusy(true);
    if (await actionClient.publish(hasTopic ? topic.trim() : undefined, text, speaker)) setText("");
    setBusy(false);
  };
  return (
    <form class="publish" onSubmit={onSubmit}>
      {hasTopic ? (
        <input
          id="publish-topic"
          aria-label="Topic of the message"
          placeholder="Topic"
          value={topic}
          required
          autocapitalize="off"
          spellcheck={false}
          disabled={why !== undefined}
          onInput={({ currentTarget }) => setTopic(currentTarget.value)}
        />
      ) : null}
      <textarea
        id="publish"
        rows={1}
        spellcheck={false}
        aria-label="Message to all peers"
        placeholder={`Message${speaker === undefined ? "" : ` from ${speaker}`} to all …`}
        value={text}
        disabled={why !== undefined}
        onInput={({ currentTarget }) => setText(currentTarget.value)}
        onKeyDown={(event) => {
          // An input would drop the line breaks of pasted text. Enter still publishes, as it would there.
          if (event.key !== "Enter" || event.shiftKey || event.isComposing) return;
          event.preventDefault();
          event.currentTarget.form!.requestSubmit();
        }}
      />
      <button
        type="submit"
        disabled={why !== undefined || isBusy || text.trim() === ""}
        title={why ?? "Send this message to all peers"}
      >
        Publish
      </button>
    </form>
  );
}

/** The peer that publishes: in a network, the one whose panel is open. Undefined: the endpoint chooses. */
function publisherOf(): string | undefined {
  if (self.value?.kind !== "network") return undefined;
  const peer = network.value?.peers.find(({ name }) => name === selected.value);
  return peer?.status === "joined" && !peer.isOutside ? peer.name : undefined;
}

/** The first half of the living peers of this process, and of the seeds. Empty if there are too few peers to split. */
function half(): string[] {
  const outside = new Set(network.value?.peers.flatMap(({ name, isOutside }) => (isOutside ? [name] : [])));
  const living = picture.value.points.filter((point) => isLivingPeer(point) && !outside.has(point.key));
  const seeds = picture.value.points.filter(({ role }) => role === "seed");
  const first = (all: typeof living) => all.slice(0, Math.floor(all.length / 2)).map(({ key }) => key);
  return living.length < 2 ? [] : [...first(living), ...first(seeds)];
}
