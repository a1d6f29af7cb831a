import type { Component } from 'svelte';
import { match } from '../lib/links';
import Sites from '../pages/sites/Sites.svelte';
import { session } from '../lib/session.svelte';
import { t } from '../texts';

export interface Route {
  path: string;
  title: string;
  /** The parameters of the path become the page's properties. */
  load: () => Promise<{ default: Component<any> }>;
  allowed?: (params: Record<string, string>) => boolean;
}

const atHub = () => session.isHub;
const mayWatch = () => session.maySomewhere('watch');
const mayExport = () => session.maySomewhere('export');
const administersHub = () => session.isHub && session.may('administer');
const exports = () => import('../pages/exports/Exports.svelte');

/** Stands in for all pages of a site until it has joined. */
export const loadUnjoinedSite = () => import('../pages/rollout/UnjoinedSite.svelte');

const ROUTES: Route[] = [
  { path: '/', title: t.sites.title, load: async () => ({ default: Sites }) },
  { path: '/sites/:site', title: t.common.site, load: () => import('../pages/site/SitePage.svelte') },
  {
    path: '/sites/:site/cameras',
    title: t.cameras.title,
    load: () => import('../pages/cameras/Cameras.svelte'),
    allowed: ({ site }) => session.may('administer', site),
  },
  {
    path: '/sites/:site/cameras/:camera',
    title: t.common.camera,
    load: () => import('../pages/watch/CameraPage.svelte'),
  },
  {
    path: '/sites/:site/cameras/:camera/settings',
    title: t.cameraSettings.link,
    load: () => import('../pages/camera-settings/CameraSettings.svelte'),
    allowed: ({ site }) => session.may('administer', site),
  },
  {
    path: '/sites/:site/support',
    title: t.support.title,
    load: () => import('../pages/support/Support.svelte'),
    allowed: ({ site }) => session.isHub && session.may('administer', site),
  },
  { path: '/join', title: t.join.title, load: () => import('../pages/start/Join.svelte'), allowed: administersHub },
  {
    path: '/import',
    title: t.rollout.title,
    load: () => import('../pages/rollout/Import.svelte'),
    allowed: administersHub,
  },
  {
    path: '/updates',
    title: t.updates.title,
    load: () => import('../pages/updates/Updates.svelte'),
    allowed: administersHub,
  },
  {
    path: '/updates/:id',
    title: t.updates.title,
    load: () => import('../pages/updates/UpdatePage.svelte'),
    allowed: administersHub,
  },
  { path: '/problems', title: t.problems.title, load: () => import('../pages/problems/Problems.svelte') },
  { path: '/report', title: t.report.title, load: () => import('../pages/report/Report.svelte'), allowed: atHub },
  { path: '/pairs', title: t.pairs.title, load: () => import('../pages/pairs/Pairs.svelte'), allowed: atHub },
  { path: '/alarms', title: t.alarms.title, load: () => import('../pages/alarms/Alarms.svelte'), allowed: mayWatch },
  { path: '/live', title: t.live.title, load: () => import('../pages/Live.svelte'), allowed: mayWatch },
  { path: '/timeline', title: t.timeline.title, load: () => import('../pages/Timeline.svelte'), allowed: mayWatch },
  { path: '/search', title: t.search.title, load: () => import('../pages/search/Search.svelte'), allowed: mayWatch },
  { path: '/drills', title: t.drills.title, load: () => import('../pages/drills/Drills.svelte'), allowed: atHub },
  {
    path: '/drills/:id',
    title: t.drills.title,
    load: () => import('../pages/drills/DrillPage.svelte'),
    allowed: atHub,
  },
  { path: '/exports', title: t.exports.title, load: exports, allowed: mayExport },
  {
    path: '/exports/masked',
    title: t.masking.title,
    load: () => import('../pages/masking/MaskedCopy.svelte'),
    allowed: mayExport,
  },
  { path: '/exports/new', title: t.exports.title, load: exports, allowed: mayExport },
  {
    path: '/exports/:id',
    title: t.exports.title,
    load: () => import('../pages/exports/ExportPage.svelte'),
    allowed: mayExport,
  },
  {
    path: '/hub',
    title: t.hub.title,
    load: () => import('../pages/hub/Hub.svelte'),
    allowed: () => session.isHub && session.may('view'),
  },
  {
    path: '/alerts',
    title: t.alerts.title,
    load: () => import('../pages/alerts/Alerts.svelte'),
    allowed: administersHub,
  },
  {
    path: '/accounts',
    title: t.accounts.title,
    load: () => import('../pages/accounts/Accounts.svelte'),
    allowed: () => session.isHub && session.may('audit'),
  },
  {
    path: '/audit',
    title: t.audit.title,
    load: () => import('../pages/accounts/Audit.svelte'),
    allowed: () => session.maySomewhere('audit'),
  },
  {
    path: '/approvals',
    title: t.approvals.title,
    load: () => import('../pages/approvals/Approvals.svelte'),
    allowed: () => session.isHub && !!session.user?.approval_required_for,
  },
];

export function resolve(path: string) {
  const route = ROUTES.find((route) => match(route.path, path));
  return route && { ...route, params: match(route.path, path) ?? {} };
}

export function mayOpen(path: string): boolean {
  const route = resolve(path);
  return route !== undefined && (route.allowed?.(route.params) ?? true);
}
