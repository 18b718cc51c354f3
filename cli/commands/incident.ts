/** `incident`: lists and shows incidents. */
import { orLocally } from '../client/local.ts';
import { NODE_HERE, print, type Register, type Setting } from '../setting.ts';
import { incidentTable, incidentText } from '../text/incident.ts';

async function list(setting: Setting): Promise<void> {
  const { value, sent } = await orLocally(setting, (client) => client.call('listIncidents'));
  if (setting.json || value.incidents.length > 0) print(setting, sent, incidentTable(value.incidents));
  else setting.io.note('no incident: no group failed, or lost its node, as far back as events are kept');
}

async function show(setting: Setting, id: string): Promise<void> {
  const { value, sent } = await orLocally(setting, (client) =>
    client.call('getIncident', { params: { incident: id } }),
  );
  print(setting, sent, incidentText(value));
}

export const registerIncident: Register = (program, action) => {
  const incident = program.command('incident').description('Show past failovers and failures');
  incident
    .command('list')
    .option(...NODE_HERE)
    .description('Show the newest incidents, with their outage')
    .epilogue('Example: holdfast incident list')
    .action(action(list));
  incident
    .command('show')
    .argument('<incident>', 'its id, or `last`')
    .option(...NODE_HERE)
    .description('Show one incident: timeline, placement decisions and notifications')
    .epilogue('Example: holdfast incident show last')
    .action(action(show));
};
