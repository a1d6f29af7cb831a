//! A plan as text.

use std::collections::{BTreeMap, BTreeSet};

use api::fleet::{ChangeAction, FleetChange, FleetPlan, UnprotectedSites};
use api::retention::DoomedFootage;

use crate::client::clean;
use crate::commands::human;
use crate::commands::table::{Table, cell, number};
use crate::commands::time::Clock;

/// A list that is longer gets shortened.
const LINES_MAX: usize = 40;
const EXAMPLES_MAX: usize = 3;

/// What people call sites and cameras, by `SITE` or `SITE/CAMERA`.
type Names = BTreeMap<String, String>;

#[derive(Clone, Copy, PartialEq, Eq)]
pub(super) enum Detail {
    /// Changes that are alike are counted. Each thing that is removed and each site that loses footage is named.
    Short,
    Full,
}

impl Detail {
    fn shortens(self, lines: usize) -> bool {
        self == Self::Short && lines > LINES_MAX
    }
}

pub(super) fn describe(plan: &FleetPlan, detail: Detail, clock: &Clock) -> String {
    let lines = |lines: Vec<String>| lines.iter().map(|line| clean(line) + "\n").collect::<String>();
    let count = |action| plan.changes.iter().filter(|change| change.action == action).count();
    let [add, change, remove] = [ChangeAction::Add, ChangeAction::Change, ChangeAction::Remove].map(count);
    let parts = [
        lines(match detail.shortens(plan.changes.len()) {
            true => counted(&plan.changes, &plan.names),
            false => plan.changes.iter().map(|change| named_line(change, &plan.names)).collect(),
        }),
        lines(prefixed("note: ", &plan.notes, detail)),
        lines(plan.unprotected.iter().flat_map(|group| unprotected(group, &plan.names)).collect()),
        footage("DELETED AT THE HUB, AT ONCE", &plan.deleted_at_hub, &plan.names, detail, clock),
        footage("DELETED AT THE SITES, AFTER A DAY", &plan.deleted_at_sites, &plan.names, detail, clock),
        lines(prefixed("More footage may be deleted: ", &plan.unknown_deletions(), detail)),
        lines(prefixed("Fewer hours: ", &plan.fewer_hours, detail)),
        match plan.changes.is_empty() {
            true => "No changes.\n".to_owned(),
            false => format!("Plan: {add} to add, {change} to change, {remove} to remove.\n"),
        },
    ];
    parts.into_iter().filter(|part| !part.is_empty()).collect::<Vec<_>>().join("\n")
}

fn sign(action: ChangeAction) -> char {
    match action {
        ChangeAction::Add => '+',
        ChangeAction::Change => '~',
        ChangeAction::Remove => '-',
    }
}

fn kind(change: &FleetChange) -> &'static str {
    match change {
        FleetChange { camera: Some(_), .. } => "camera",
        FleetChange { site: Some(_), .. } => "site",
        _ => "profile",
    }
}

/// Such as `koeln-sued/tuer (Köln Süd, Tür)`.
fn named(site: &str, camera: Option<&str>, names: &Names) -> String {
    let camera = camera.map(|camera| format!("{site}/{camera}"));
    let known = [Some(site), camera.as_deref()].into_iter().flatten().filter_map(|id| names.get(id));
    let (known, id) = (known.map(String::as_str).collect::<Vec<_>>(), camera.as_deref().unwrap_or(site));
    if known.is_empty() { id.to_owned() } else { format!("{id} ({})", known.join(", ")) }
}

fn subject(change: &FleetChange, names: &Names) -> String {
    match &change.site {
        Some(site) => named(site, change.camera.as_deref(), names),
        None => change.profile.clone().unwrap_or_default(),
    }
}

/// Names every site, however many they are.
fn unprotected(group: &UnprotectedSites, names: &Names) -> Vec<String> {
    let heading = format!("NOT PROTECTED, {}: {}", human::count(group.sites.len(), "site"), group.why);
    let sites: Vec<_> = group.sites.iter().map(|site| named(site, None, names)).collect();
    let rows = sites.chunks(EXAMPLES_MAX).map(|row| format!("  {}", row.join(", ")));
    [heading].into_iter().chain(rows).collect()
}

fn values(change: &FleetChange) -> Option<String> {
    match (&change.before, &change.after) {
        (Some(before), Some(after)) => Some(format!("{before} -> {after}")),
        (before, after) => after.as_ref().or(before.as_ref()).cloned(),
    }
}

/// Such as `  tier: warm -> hot`.
fn what(key: Option<&str>, values: Option<String>) -> String {
    match (key, values) {
        (Some(key), Some(values)) => format!("  {key}: {values}"),
        (key, values) => values.as_deref().or(key).map(|text| format!("  {text}")).unwrap_or_default(),
    }
}

pub(in crate::commands) fn line(change: &FleetChange) -> String {
    named_line(change, &Names::new())
}

fn named_line(change: &FleetChange, names: &Names) -> String {
    let what = what(change.key.as_deref(), values(change));
    format!("{} {} {}{what}", sign(change.action), kind(change), subject(change, names))
}

/// One line for the changes of one key, in the order of their first.
fn counted(changes: &[FleetChange], names: &Names) -> Vec<String> {
    let (mut index_of, mut groups) = (BTreeMap::new(), Vec::<Vec<&FleetChange>>::new());
    for change in changes {
        let is_removed = change.action == ChangeAction::Remove && change.key.is_none();
        let owner = is_removed.then(|| change.site.as_ref().or(change.profile.as_ref()));
        let index =
            *index_of.entry((sign(change.action), kind(change), &change.key, owner)).or_insert(groups.len());
        match groups.get_mut(index) {
            Some(group) => group.push(change),
            None => groups.push(vec![change]),
        }
    }
    groups.iter().map(|group| group_line(group, names)).collect()
}

fn group_line(group: &[&FleetChange], names: &Names) -> String {
    let first = match group {
        [first, _, ..] => first,
        _ => return group.iter().map(|change| named_line(change, names)).collect(),
    };
    let is_removed = first.action == ChangeAction::Remove && first.key.is_none();
    let named = if is_removed { group.len() } else { EXAMPLES_MAX };
    let examples: Vec<_> = group.iter().take(named).map(|change| subject(change, names)).collect();
    let more = if group.len() > named { ", …" } else { "" };
    let mut different: BTreeSet<_> = group.iter().map(|change| values(change)).collect();
    let values = match different.len() {
        1 => different.pop_first().flatten(),
        count => first
            .key
            .is_some()
            .then(|| format!("{count} different values, such as {}", values(first).unwrap_or_default())),
    };
    let (count, what) = (human::count(group.len(), kind(first)), what(first.key.as_deref(), values));
    format!("{} {count}{what}  ({}{more})", sign(first.action), examples.join(", "))
}

fn prefixed(prefix: &str, texts: &[String], detail: Detail) -> Vec<String> {
    let shown = if detail.shortens(texts.len()) { LINES_MAX } else { texts.len() };
    let more = (shown < texts.len()).then(|| format!("and {} more, which --full lists", texts.len() - shown));
    texts.iter().take(shown).cloned().chain(more).map(|text| format!("{prefix}{text}")).collect()
}

fn footage(heading: &str, doomed: &[DoomedFootage], names: &Names, detail: Detail, clock: &Clock) -> String {
    if doomed.is_empty() {
        return String::new();
    }
    let mut groups = BTreeMap::<_, Vec<_>>::new();
    for one in doomed {
        let camera = (!detail.shortens(doomed.len())).then_some(&one.camera);
        groups.entry((&one.site, camera)).or_default().push(one);
    }
    let mut table = Table::with_heading(&[heading, "FOOTAGE, UNLESS HELD", ">ABOUT"]);
    for ((site, _), group) in groups {
        let name = match group.as_slice() {
            [one] => named(site, Some(&one.camera), names),
            all => format!("{}, {}", named(site, None, names), human::count(all.len(), "camera")),
        };
        let from = group.iter().map(|one| one.from_us).min().unwrap_or_default();
        let to = group.iter().map(|one| one.to_us).max().unwrap_or_default();
        let bytes = group.iter().map(|one| one.bytes).fold(0, u64::saturating_add);
        table.row([cell(name), cell(clock.show_range(from, to)), number(human::bytes(bytes))]);
    }
    table.render(false)
}

#[cfg(test)]
mod tests {
    use wire::UnixMicros;

    use super::*;

    fn camera(action: ChangeAction, number: usize) -> FleetChange {
        let (site, camera) = (Some(format!("shop-{}", number / 12)), Some(format!("till-{}", number % 12)));
        FleetChange { action, profile: None, site, camera, key: None, before: None, after: None }
    }

    #[test]
    fn a_plan_has_names_and_lists_every_unprotected_site() {
        let sites = (0..200).map(|number| format!("shop-{number}")).collect();
        let names = [("shop-0", "Köln Süd"), ("shop-0/till-1", "Tür"), ("shop-199", "Bonn")];
        let plan = FleetPlan {
            changes: vec![camera(ChangeAction::Add, 1)],
            unprotected: vec![UnprotectedSites { why: "no network".to_owned(), sites }],
            names: names.map(|(id, name)| (id.to_owned(), name.to_owned())).into(),
            ..FleetPlan::default()
        };
        let text = describe(&plan, Detail::Short, &Clock::system());
        let start = "+ camera shop-0/till-1 (Köln Süd, Tür)\n\nNOT PROTECTED, 200 sites: no network\n";
        assert!(text.starts_with(start) && text.contains("shop-198, shop-199 (Bonn)\n"), "{text}");
        assert_eq!(text.matches("shop-").count(), 201);
    }

    #[test]
    fn a_long_plan_is_short_but_names_what_is_lost() {
        let mut plan = FleetPlan::default();
        plan.changes.extend((0..2400).map(|number| camera(ChangeAction::Add, number)));
        plan.changes.extend((2400..2404).map(|number| camera(ChangeAction::Remove, number)));
        plan.changes.push(FleetChange {
            key: Some("name".to_owned()),
            before: Some("Till".to_owned()),
            after: Some("\u{1b}[2J".to_owned()),
            ..camera(ChangeAction::Change, 0)
        });
        plan.deleted_at_hub.extend((0..50).map(|number| DoomedFootage {
            site: "shop-7".to_owned(),
            camera: format!("till-{number}"),
            from_us: UnixMicros(0),
            to_us: UnixMicros(60_000_000),
            bytes: 1_000_000,
        }));
        let clock = Clock::system();
        let text = describe(&plan, Detail::Short, &clock);
        let changes = "+ 2400 cameras  (shop-0/till-0, shop-0/till-1, shop-0/till-2, …)\n\
                       - 4 cameras  (shop-200/till-0, shop-200/till-1, shop-200/till-2, shop-200/till-3)\n\
                       ~ camera shop-0/till-0  name: Till ->  [2J\n";
        assert!(text.starts_with(changes) && text.lines().count() == 8, "{text}");
        assert!(text.contains("shop-7, 50 cameras") && text.contains("50.0 MB"), "{text}");
        assert!(text.ends_with("Plan: 2400 to add, 1 to change, 4 to remove.\n"), "{text}");
        assert_eq!(describe(&plan, Detail::Full, &clock).lines().count(), 2405 + 51 + 3);
    }
}
