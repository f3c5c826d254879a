import { onContentUpdated } from 'vitepress';
import { onMounted } from 'vue';

const STORAGE_KEY = 'rrmq-language';

/** Selects the tab with this title in every example on the page. */
function showLanguage(title: string | null): void {
  for (const group of document.querySelectorAll('.vp-code-group')) {
    const tabs = [...group.querySelectorAll('label')];
    const chosen = tabs.findIndex((tab) => tab.textContent === title);
    const input = group.querySelectorAll('input')[chosen];
    if (input === undefined) continue;
    input.checked = true;
    for (const [index, block] of [...group.querySelectorAll('.blocks > *')].entries()) {
      block.classList.toggle('active', index === chosen);
    }
  }
}

function chooseLanguage({ target }: Event): void {
  if (!(target instanceof HTMLInputElement) || target.closest('.vp-code-group') === null) return;
  const tab = target.labels?.[0];
  if (tab === undefined) return;
  const { top } = tab.getBoundingClientRect();
  showLanguage(tab.textContent);
  // Earlier examples have changed their height, so keep the tab under the pointer.
  window.scrollBy(0, tab.getBoundingClientRect().top - top);
  localStorage.setItem(STORAGE_KEY, tab.textContent);
}

/** Applies the reader's choice between TypeScript and Python to all examples, on every page. */
export function useSharedLanguage(): void {
  onMounted(() => document.addEventListener('change', chooseLanguage));
  onContentUpdated(() => showLanguage(localStorage.getItem(STORAGE_KEY)));
}
