//! Edits a configuration so that its comments stay. Pure. What comes out is loaded and checked before it is used.

use cluster::config::hub_config_keys;
use toml_edit::visit_mut::{VisitMut, visit_table_mut};
use toml_edit::{DocumentMut, Item, Table};

/// Adds to `own` the sections of `earlier` of which it has no part. `[store]` is never taken.
///
/// Keys that a hub doesn't know are left out, since one of them would keep the rebuilt node from starting. Returns those of them
/// that set something.
pub(super) fn complete(own: &mut DocumentMut, mut earlier: DocumentMut) -> Vec<String> {
    earlier.retain(|name, _| name != "store" && !own.contains_key(name));
    let mut dropped = Vec::new();
    drop_unknown_in(earlier.as_item_mut(), "", &mut dropped);
    PutFirst.visit_document_mut(&mut earlier);
    own.extend(earlier.into_table());
    dropped
}

/// Sets a key in a section, which is added if there is none.
pub(super) fn set(config: &mut DocumentMut, (section, key): (&str, &str), item: Item) {
    match config.get_mut(section).and_then(Item::as_table_like_mut) {
        Some(section) => drop(section.insert(key, item)),
        None => config[section] = Item::Table(Table::from_iter([(key, item)])),
    }
}

fn drop_unknown_in(item: &mut Item, path: &str, dropped: &mut Vec<String>) {
    // An element of a list is a section like any other.
    let mut index = 0;
    while let Some(element) = item.get_mut(index) {
        drop_unknown_in(element, &format!("{path}[{index}]"), dropped);
        index += 1;
    }
    // A section without known keys takes any, as a webhook's headers do.
    let known = hub_config_keys(path);
    let Some(section) = item.as_table_like_mut().filter(|_| !known.is_empty()) else { return };
    let keys = Vec::from_iter(section.iter().map(|(key, _)| key.to_owned()));
    for key in keys {
        let path = if path.is_empty() { key.clone() } else { format!("{path}.{key}") };
        if let Some(inner) = section.get_mut(&key).filter(|_| known.contains(&key.as_str())) {
            drop_unknown_in(inner, &path, dropped);
        } else if let Some(unknown) = section.remove(&key) {
            dropped.extend(keys_that_are_set(&unknown, path));
        }
    }
}

fn keys_that_are_set(item: &Item, path: String) -> Vec<String> {
    let Some(section) = item.as_table_like() else { return vec![path] };
    section.iter().flat_map(|(key, inner)| keys_that_are_set(inner, format!("{path}.{key}"))).collect()
}

/// Moves sections ahead of those of any other file, in their order.
struct PutFirst;

impl VisitMut for PutFirst {
    fn visit_table_mut(&mut self, table: &mut Table) {
        table.set_position(table.position().map(|position| isize::MIN + position));
        // Only the last paragraph of comments above a header is about its section. The others end one that may be gone.
        let above = table.decor().prefix().and_then(|prefix| prefix.as_str()).unwrap_or_default();
        let own = above.rsplit("\n\n").next().unwrap_or_default().trim_start().to_owned();
        table.decor_mut().set_prefix(format!("\n{own}"));
        visit_table_mut(self, table);
    }
}

#[cfg(test)]
mod tests {
    use toml_edit::value;

    use super::*;

    fn completed(own: &str, earlier: &str) -> (String, Vec<String>) {
        let mut own = own.parse().unwrap();
        let dropped = complete(&mut own, earlier.parse().unwrap());
        (own.to_string().trim_start().to_owned(), dropped)
    }

    #[test]
    fn own_sections_win_as_a_whole_and_the_others_are_taken_over() {
        let own = "http.listen = \"a\"\r\n[store]\r\nurl = \"new\"\r\n[vault]";
        let earlier = "audit = { keep_days = 9 }\n[http]\nlisten = \"b\"\n[[vault.disk]]\ndir = \"c\"\n\
                       [store]\nurl = \"old\"\n#cache_mb = 1\n\n# the VPN\n[[standby.allow]] # why\nsite = \"d\"\n";
        let expected = "http.listen = \"a\"\naudit = { keep_days = 9 }\n\n# the VPN\n[[standby.allow]] # why\nsite = \"d\"\n\
                        [store]\nurl = \"new\"\n[vault]\n";
        assert_eq!(completed(own, earlier), (expected.to_owned(), Vec::new()));
    }

    #[test]
    fn unknown_keys_are_left_out_and_named_if_they_set_something() {
        let earlier = "vault = { dir = \"a\", old = 5 }\n[empty]\n[retired]\nkey = 1\n[http]\nold = 1\n\
                       [[standby.allow]]\nsite = \"b\"\n[[standby.allow]]\nold = [\n1,\n]\n";
        let (text, dropped) = completed("[http]\n", earlier);
        assert_eq!(dropped, ["vault.old", "retired.key", "standby.allow[1].old"]);
        assert_eq!(
            text,
            "vault = { dir = \"a\"}\n\n[[standby.allow]]\nsite = \"b\"\n\n[[standby.allow]]\n[http]\n"
        );
    }

    #[test]
    fn a_value_is_set_however_its_section_is_written() {
        for text in [
            "",
            "[ control ]\nnode=1\n",
            "control.node = 1\n",
            "control = { node = 1 }",
            "[[control.member]]\nnode = 1\n",
        ] {
            let mut config = text.parse().unwrap();
            set(&mut config, ("control", "node"), value(4));
            let read: DocumentMut = config.to_string().parse().unwrap();
            assert_eq!(read["control"]["node"].as_integer(), Some(4), "{text}");
        }
    }
}
