/** `import --compare`: the places of an imported cluster beside Pacemaker's. */
export { type Cell, type Comparison, compare, forecast } from './compare.ts';
