import { useEffect, useRef } from "preact/hooks";
import { keysHere } from "./keys.ts";
import { isHelpOpen, self } from "./state.ts";

/** A dialog that lists the keyboard shortcuts. */
export function Help() {
  const dialog = useRef<HTMLDialogElement>(null);
  useEffect(() => dialog.current!.showModal(), []);
  const close = () => {
    isHelpOpen.value = false;
  };
  return (
    <dialog ref={dialog} class="help" aria-label="Keys" onClose={close}>
      <h2>Keys</h2>
      <dl>
        {keysHere().map(([key, does]) => (
          <div key={key}>
            <dt>
              <kbd>{key}</kbd>
            </dt>
            <dd>{does}</dd>
          </div>
        ))}
      </dl>
      <p class="why">Messages move along their real paths, in slow motion. hearsay {self.value?.version ?? ""}</p>
      <button type="button" onClick={close}>
        Close
      </button>
    </dialog>
  );
}
