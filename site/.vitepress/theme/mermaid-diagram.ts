import type { Mermaid } from 'mermaid';
import mermaidUrl from 'mermaid/dist/mermaid.min.js?url';
import { useData } from 'vitepress';
import { defineComponent, h, onMounted, ref, watch } from 'vue';

/** Mermaid needs a new element ID for each drawing. */
let drawings = 0;
let loading: Promise<Mermaid> | undefined;

/** Loads Mermaid's own bundle, because bundling its sources would take longer than building all pages. */
const loadMermaid = (): Promise<Mermaid> =>
  new Promise((resolve, reject) => {
    const script = document.createElement('script');
    script.src = mermaidUrl;
    script.addEventListener('load', () => resolve(Reflect.get(window, 'mermaid') as Mermaid));
    script.addEventListener('error', () => reject(new Error('Could not load Mermaid.')));
    document.head.append(script);
  });

/** Draws a diagram in the current color scheme. Until then, and without JavaScript, it shows the source. */
export const MermaidDiagram = defineComponent({
  props: { source: { type: String, required: true } },
  setup(props) {
    const { isDark } = useData();
    const svg = ref<string>();

    async function draw(): Promise<void> {
      const mermaid = await (loading ??= loadMermaid());
      // At their natural size, wide diagrams scroll on a phone instead of becoming unreadable.
      const natural = { useMaxWidth: window.innerWidth >= 768 };
      mermaid.initialize({
        startOnLoad: false,
        theme: isDark.value ? 'dark' : 'neutral',
        flowchart: natural,
        sequence: natural,
        state: natural,
      });
      drawings += 1;
      svg.value = (await mermaid.render(`diagram-${drawings}`, props.source)).svg;
    }

    onMounted(draw);
    watch(isDark, draw);
    return () =>
      svg.value === undefined
        ? h('pre', { class: 'diagram' }, props.source)
        : h('div', { class: 'diagram', innerHTML: svg.value });
  },
});
