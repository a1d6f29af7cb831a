//! Walks through the tables of a parsed file, and notes mistakes with their lines.

use std::collections::BTreeMap;

use toml::Spanned;
use toml::de::{DeTable, DeValue};
use wire::text::excerpt;

use crate::keys;
use crate::mistakes::{Findings, Lines};
use crate::value::Value;

pub(super) struct Walker {
    pub(super) lines: Lines,
    pub(super) findings: Findings,
}

#[derive(Clone, Copy)]
pub(super) struct Table<'a> {
    pub(super) line: usize,
    pub(super) members: &'a DeTable<'a>,
}

#[derive(Clone, Copy)]
pub(super) struct Entry<'a> {
    pub(super) line: usize,
    pub(super) key: &'a str,
    raw: &'a Spanned<DeValue<'a>>,
}

impl Table<'_> {
    pub(super) fn has(self, key: &str) -> bool {
        self.members.keys().any(|known| known.get_ref() == key)
    }
}

impl<'a> Entry<'a> {
    pub(super) fn value(self) -> Value<'a> {
        Value::of_toml(self.raw.get_ref())
    }
}

impl Walker {
    /// Those with a known key. The others are mistakes; `place` names the table in them.
    pub(super) fn entries<'a>(&mut self, table: Table<'a>, place: &str, known: &[&[&str]]) -> Vec<Entry<'a>> {
        let known = || known.iter().copied().flatten().copied();
        let mut entries = self.all_entries(table);
        entries.retain(|entry| {
            if known().any(|key| key == entry.key) {
                return true;
            }
            let key = excerpt(entry.key);
            let message = match keys::closest(&entry.key.to_lowercase(), known()) {
                _ if place.ends_with(".stream]]")
                    && (entry.key == "password" || keys::LOGIN.contains(&entry.key)) =>
                {
                    "a stream takes its camera's login, so that nobody can have the camera's password sent \
                     elsewhere: write username and password_file into [[site.camera]]"
                        .to_owned()
                }
                _ if ["password", "passwd", "pass", "pwd"].contains(&entry.key.to_lowercase().as_str()) => {
                    "a password doesn't belong in this file, which gets copied and shared: put it into a file \
                     of its own and write password_file = \"FILE\", or write password_env = \"VARIABLE\""
                        .to_owned()
                }
                Some(meant) => format!("{place} has no key `{key}`; did you mean `{meant}`?"),
                None => {
                    format!("{place} has no key `{key}`, only {}", known().collect::<Vec<_>>().join(", "))
                }
            };
            self.findings.mistake(entry.line, message);
            false
        });
        entries
    }

    fn all_entries<'a>(&self, table: Table<'a>) -> Vec<Entry<'a>> {
        let members = table.members.iter();
        members
            .map(|(key, raw)| Entry { line: self.lines.at(key.span().start), key: key.get_ref(), raw })
            .collect()
    }

    /// The value of `outcome`. Its error is the end of a sentence about the entry.
    pub(super) fn take<T>(&mut self, entry: Entry<'_>, outcome: Result<T, String>) -> Option<T> {
        outcome.map_err(|why| self.findings.mistake(entry.line, format!("{} {why}", excerpt(entry.key)))).ok()
    }

    /// `form` shows how such a list is written.
    pub(super) fn tables<'a>(&mut self, entry: Entry<'a>, form: &str) -> Vec<Table<'a>> {
        let table = |item: &'a Spanned<DeValue<'a>>| {
            Some(Table { line: self.lines.at(item.span().start), members: item.get_ref().as_table()? })
        };
        let tables = entry.raw.get_ref().as_array().and_then(|items| items.iter().map(table).collect());
        self.take(entry, tables.ok_or_else(|| format!("must be written as {form}"))).unwrap_or_default()
    }

    pub(super) fn labels(&mut self, entry: Entry<'_>) -> BTreeMap<String, String> {
        let members = entry.raw.get_ref().as_table();
        let members = members.ok_or_else(|| "must be written as { region = \"north\" }".to_owned());
        let Some(members) = self.take(entry, members) else { return BTreeMap::new() };
        let entries = self.all_entries(Table { line: entry.line, members });
        let label = |label: Entry<'_>| {
            let name = keys::check_label_name(label.key).map_err(|why| format!("can't be a label: {why}"));
            Some((label.key.to_owned(), self.take(label, name.and_then(|()| label.value().text()))?))
        };
        entries.into_iter().filter_map(label).collect()
    }

    /// Notes each of `keys` that the table lacks.
    pub(super) fn require(&mut self, table: Table<'_>, place: &str, keys: &[&str]) {
        for key in keys.iter().filter(|key| !table.has(key)) {
            self.findings.mistake(table.line, format!("{place} lacks `{key}`"));
        }
    }
}
