import { PATIENCE_MS } from '@rrmq/test-support/until';
import axe from 'axe-core';
import type { Browser, Page } from 'playwright-core';

/** A browser tab with a fresh profile. It records all console messages, page errors and requested origins. */
export class DashboardTab {
  readonly page: Page;
  readonly errors: string[] = [];
  readonly origins = new Set<string>();

  private constructor(page: Page) {
    this.page = page;
    page.setDefaultTimeout(PATIENCE_MS);
    page.on('console', (message) => this.errors.push(message.text()));
    page.on('pageerror', ({ message }) => this.errors.push(message));
    page.on('dialog', (dialog) => {
      // The dashboard asks before it is unloaded during a request.
      if (dialog.type() === 'beforeunload') void dialog.accept();
      else this.errors.push(`a script ran: ${dialog.message()}`);
    });
    page.on('request', (request) => this.origins.add(new URL(request.url()).origin));
  }

  static async open(browser: Browser, url: string, token?: string): Promise<DashboardTab> {
    const tab = new DashboardTab(await browser.newPage({ timezoneId: 'Asia/Kathmandu' }));
    await tab.page.goto(url);
    if (token !== undefined) await tab.logIn(token);
    return tab;
  }

  async logIn(token: string): Promise<void> {
    await this.page.getByLabel('Token').fill(token);
    await this.page.keyboard.press('Enter');
  }

  press(name: string): Promise<void> {
    return this.page.getByRole('button', { name, exact: true }).first().click();
  }

  /** Fills in fields of the dialog, optionally within one group. Each key is the start of a field's label. */
  async enter(values: Readonly<Record<string, string>>, group?: string): Promise<void> {
    const dialog = this.page.getByRole('dialog');
    const within = group === undefined ? dialog : dialog.getByRole('group', { name: group });
    for (const [label, value] of Object.entries(values)) {
      await within
        .getByLabel(new RegExp(`^${label}`))
        .last()
        .fill(value);
    }
  }

  async choose(label: string, words: string): Promise<void> {
    const select = this.page.getByRole('dialog').getByRole('combobox', { name: label });
    await select.last().selectOption({ label: words });
  }

  /** Presses the button that submits the dialog. */
  confirm(name: string): Promise<void> {
    return this.page.getByRole('dialog').getByRole('button', { name, exact: true }).click();
  }

  follow(name: string | RegExp): Promise<void> {
    return this.page.getByRole('link', { name, exact: true }).first().click();
  }

  sees(text: string | RegExp): Promise<void> {
    return this.page.getByText(text).first().waitFor();
  }

  /** Returns axe-core violations and horizontal overflow, checked at phone width (dark) and desktop width (light). */
  async accessibilityIssues(): Promise<string[]> {
    const found: string[] = [];
    for (const [colorScheme, width] of [
      ['dark', 360],
      ['light', 1280],
    ] as const) {
      await this.page.emulateMedia({ colorScheme });
      await this.page.setViewportSize({ width, height: 720 });
      await this.page.evaluate(axe.source);
      const { violations } = await this.page.evaluate<axe.AxeResults>('axe.run()');
      found.push(
        ...violations.map(({ id, nodes }) => `${colorScheme}: ${id} at ${nodes[0]?.html}`),
      );
      if ((await this.page.evaluate<number>('document.documentElement.scrollWidth')) > width)
        found.push(`wider than ${width}: ${await this.#listOverflowingElements(width)}`);
    }
    return found;
  }

  #listOverflowingElements(width: number): Promise<string> {
    return this.page.evaluate<string>(`[...document.querySelectorAll('body *')]
      .filter((each) => each.childElementCount === 0 && each.getBoundingClientRect().right > ${width})
      .map((each) => each.outerHTML.slice(0, 200))
      .join(', ')`);
  }

  [Symbol.asyncDispose](): Promise<void> {
    return this.page.context().close();
  }
}
