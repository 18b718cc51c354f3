/** The node's local configuration: the resources that it may run, and the target of its own notifications. */

export { PolicyError, parsePolicy } from './file.ts';
export { mayFollowCoordinator, policyInForce } from './in-force.ts';
export { PolicyKeeper } from './keeper.ts';
export { type Notify, notifyPath, readNotify } from './notify-file.ts';
export { type Allowed, allowCommand, readAllowed } from './option.ts';
export { type Checked, Policy, type Script } from './policy.ts';
export {
  flagOf,
  isOneLine,
  isSecretParameter,
  type PowerDevice,
  type PowerRule,
  powerDeviceSchema,
  refusedParameter,
  switchesPower,
  type WrittenPowerDevice,
} from './power.ts';
export { PolicyText, renderPolicy } from './text.ts';
export { LIST_TYPES, LISTS, listsUsedBy, TYPE_FORMS, TYPE_OPTIONS } from './types.ts';
