/** The live network of the site's first page, which loads this module after its text. `home.css` has its styles. */
import { render } from "preact";
import { useEffect, useRef, useState } from "preact/hooks";
import { reducedMotion } from "../story/reduced-motion.ts";
import { captionOf } from "./caption.ts";
import { LiveNetwork } from "./live-network.ts";
import { Picture } from "./picture.tsx";

/** The longest step of the simulation. After a time in a hidden tab, it continues where it was. */
const stepMaxMs = 250;
/** Long enough for a message to reach all peers. */
const spreadMs = 3_000;

/** Shows the network in an element, until the returned function is called. */
export function mount(element: HTMLElement): () => void {
  const network = new LiveNetwork(Date.now());
  // A reader who wants no motion begins with a message's whole path.
  if (reducedMotion.matches) network.advance(spreadMs);
  render(<Live network={network} />, element);
  return () => render(null, element);
}

function Live({ network }: { readonly network: LiveNetwork }) {
  const figure = useRef<HTMLElement>(null);
  const [moment, setMoment] = useState(() => network.moment());
  const [isPaused, setIsPaused] = useState(false);
  const [isVisible, setIsVisible] = useState(true);
  const isStill = reducedMotion.matches;
  network.isGossiping = !isStill;

  useEffect(() => {
    const watch = new IntersectionObserver((entries) => setIsVisible(entries.at(-1)!.isIntersecting));
    watch.observe(figure.current!);
    return () => watch.disconnect();
  }, []);
  useEffect(() => {
    if (isPaused || !isVisible) return;
    let lastMs = Math.floor(performance.now());
    let frame = requestAnimationFrame(function step() {
      frame = requestAnimationFrame(step);
      const elapsedMs = Math.floor(performance.now()) - lastMs;
      if (reducedMotion.matches && elapsedMs < stepMaxMs) return;
      lastMs += elapsedMs;
      network.advance(Math.min(elapsedMs, stepMaxMs));
      setMoment(network.moment());
    });
    return () => cancelAnimationFrame(frame);
  }, [network, isPaused, isVisible]);

  const act = (action: () => void) => {
    action();
    setIsPaused(false);
    setMoment(network.moment());
  };
  const { name, isKilled } = moment.peers.find(({ name }) => name === (moment.subject?.name ?? "5"))!;
  return (
    <figure ref={figure}>
      <Picture moment={moment} showsFlights={!isStill} onSelect={(peer) => act(() => network.toggle(peer))} />
      <figcaption>
        <p role="status">{captionOf(moment)}</p>
        <p class="wire">{(moment.subject?.text ?? moment.gossip).split(/(?<=:)/).map((field) => [field, <wbr />])}</p>
        <div class="actions">
          <button type="button" class="main" onClick={() => act(() => network.toggle(name))}>
            {isKilled ? "Restart" : "Kill"} peer {name}
          </button>
          {isStill ? (
            <button type="button" onClick={() => act(() => network.gossip())}>
              Send a message
            </button>
          ) : (
            <button type="button" onClick={() => setIsPaused(!isPaused)}>
              {isPaused ? "Play" : "Pause"}
            </button>
          )}
        </div>
      </figcaption>
    </figure>
  );
}
