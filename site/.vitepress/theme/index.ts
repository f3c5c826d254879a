import type { Theme } from 'vitepress';
import DefaultTheme from 'vitepress/theme';
import { useSharedLanguage } from './language-tabs.ts';
import { MermaidDiagram } from './mermaid-diagram.ts';
import './style.css';

const theme: Theme = {
  extends: DefaultTheme,
  enhanceApp: ({ app }) => void app.component('MermaidDiagram', MermaidDiagram),
  setup: useSharedLanguage,
};

export default theme;
