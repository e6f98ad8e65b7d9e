import DefaultTheme from "vitepress/theme";
import { h, onMounted, onUnmounted, ref } from "vue";
import "../../../../web/playground/home/home.css";
import "./site.css";

/** The simulator is loaded only by the first page, and after its text. */
const LiveNetwork = {
  setup() {
    const element = ref();
    let unmount;
    onMounted(async () => {
      const { mount } = await import("../../../../web/playground/home/main.tsx");
      // The reader may have left the page meanwhile.
      if (element.value) unmount = mount(element.value);
    });
    onUnmounted(() => unmount?.());
    return () => h("div", { class: "live", ref: element });
  },
};

export default {
  extends: DefaultTheme,
  enhanceApp({ app }) {
    app.component("LiveNetwork", LiveNetwork);
  },
};
