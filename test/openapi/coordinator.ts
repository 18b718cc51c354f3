/** A coordinator with its description, and a receiver for its webhooks. */
import { stubCoordinator } from '../../cli/testing/terminal.ts';
import { startCoordinator } from '../coordinator/harness.ts';
import type { OpenApi } from './description.ts';

export async function startDescribed() {
  const coordinator = await startCoordinator({ REQUESTS_PER_MINUTE: '0', PRIVATE_RECEIVERS: '1' });
  const receiver = await stubCoordinator(() => ({}));
  const description: OpenApi = (await coordinator.admin('GET', '/openapi.json')).body;
  return {
    coordinator,
    description,
    receiverUrl: `${receiver.url}/`,
    close: () => coordinator.close().then(receiver.close),
  };
}
