import { fleet } from '../../lib/fleet.svelte';
import { session } from '../../lib/session.svelte';

/** IDs and names of the sites that the user can pair: that needs an administrator of both. */
export const administered = () => fleet.options.filter(([site]) => session.may('administer', site));
