/** The program that runs a campaign. It takes the campaign as JSON, and prints the summary as JSON. */
import { replaceGlobals } from '../../e2e/simulator/globals.ts';
import type { Campaign } from './campaign.ts';

async function main(campaign: Campaign): Promise<void> {
  replaceGlobals();
  const { runCampaign } = await import('./campaign.ts');
  process.stdout.write(JSON.stringify(await runCampaign(campaign)));
}

void main(JSON.parse(process.argv[2] ?? '') as Campaign);
