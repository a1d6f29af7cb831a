import type { Schemas } from '../../lib/api';
import { formatBytes } from '../../lib/format';
import { DAY, formatLength } from '../../lib/time';
import { t } from '../../texts';

type Rule = Schemas['RetentionRuleView'];

/** The hub's limits for a camera, or for those of a site that have no rule. Wider rules are listed first. */
export function appliedTo(rules: Rule[], site: string, camera?: string): Rule['applied'] | undefined {
  return rules.findLast((rule) => (rule.site ?? site) === site && (rule.camera ?? camera) === camera)?.applied;
}

export function describeLimits(applied?: Rule['applied']): string {
  if (!applied) return t.common.unknown;
  const limits = [
    applied.keep_days_max && formatLength(applied.keep_days_max * DAY),
    applied.keep_gb_max && t.retention.perCamera(formatBytes(applied.keep_gb_max * 1e9)),
  ];
  return limits.filter(Boolean).join(', ') || t.retention.noLimit;
}
