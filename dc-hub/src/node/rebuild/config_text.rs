//! Edits a configuration line by line, so that its comments stay. Pure. What comes out is loaded and checked before it is
//! used, so a layout that this doesn't understand causes an error and no wrong setting.

/// The name in a line such as `[control]` or `[[control.member]]`.
fn header(line: &str) -> Option<String> {
    let name = line.trim_start().strip_prefix('[')?.trim_start_matches('[').split_once(']')?.0;
    Some(name.replace([' ', '\t', '"', '\''], ""))
}

/// Each line with the name of its section. Above the first header, that is the line's own key.
fn lines(text: &str) -> impl Iterator<Item = (String, &str)> {
    text.lines().scan(None, |section: &mut Option<String>, line| {
        *section = header(line).or(section.take());
        Some((section.clone().or_else(|| key(line)).unwrap_or_default(), line))
    })
}

fn key(line: &str) -> Option<String> {
    let key = line.split_once('=').filter(|_| !line.trim_start().starts_with('#'))?.0;
    Some(key.replace([' ', '\t', '"', '\''], ""))
}

fn top(section: &str) -> &str {
    section.split('.').next().unwrap_or_default()
}

fn keep(text: &str, is_kept: impl Fn(&str, &str) -> bool) -> String {
    lines(text)
        .filter(|(section, line)| is_kept(section, line))
        .map(|(_, line)| format!("{line}\n"))
        .collect()
}

pub(super) fn has_section(text: &str, name: &str) -> bool {
    lines(text).any(|(section, _)| top(&section) == name)
}

/// `own`, and the sections of `earlier` of which it has no part. `[store]` is never taken.
pub(super) fn completed(own: &str, earlier: &str) -> String {
    let own_sections: std::collections::BTreeSet<_> =
        lines(own).map(|(section, _)| top(&section).to_owned()).collect();
    let is_lacking =
        |section: &str| !["", "store"].contains(&top(section)) && !own_sections.contains(top(section));
    let above = earlier.lines().take_while(|line| header(line).is_none()).collect::<Vec<_>>().join("\n");
    let below = earlier.lines().skip_while(|line| header(line).is_none()).collect::<Vec<_>>().join("\n");
    let lacking = |text: &str| keep(text, |section, _| is_lacking(section));
    format!("{}{}{}", lacking(&above), keep(own, |_, _| true), lacking(&below))
}

/// Comments stay, since they may be about the next section.
pub(super) fn without_section(text: &str, name: &str) -> String {
    keep(text, |section, line| section != name || line.trim_start().starts_with('#'))
}

/// `value` is TOML.
pub(super) fn with_value(text: &str, (section, name): (&str, &str), value: &str) -> String {
    let text = keep(text, |within, line| within != section || key(line).as_deref() != Some(name));
    let mut all: Vec<&str> = text.lines().collect();
    let setting = format!("{name} = {value}");
    let Some(at) = all.iter().position(|line| header(line).as_deref() == Some(section)) else {
        return format!("{text}\n[{section}]\n{setting}\n");
    };
    all.insert(at + 1, &setting);
    all.join("\n") + "\n"
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn own_sections_win_as_a_whole_and_the_others_are_taken_over() {
        let own = "http.listen = \"a\"\r\n[store]\r\nurl = \"new\"\r\n[vault]";
        let earlier = "# top\naudit = { keep_days = 9 }\n[http]\nlisten = \"b\"\n[[vault.disk]]\ndir = \"c\"\n\
                       [store]\nurl = \"old\"\n[[standby.allow]] # why\nsite = \"d\"\n";
        assert_eq!(
            completed(own, earlier),
            "audit = { keep_days = 9 }\nhttp.listen = \"a\"\n[store]\nurl = \"new\"\n[vault]\n\
             [[standby.allow]] # why\nsite = \"d\"\n"
        );
    }

    #[test]
    fn a_value_is_replaced_only_in_its_section() {
        let text = "[ control ]\n# node = 7\nnode=1\n[[control.member]]\nnode = 1\n# next\n[vault]\n";
        let renumbered = with_value(text, ("control", "node"), "4");
        assert_eq!(
            renumbered,
            "[ control ]\nnode = 4\n# node = 7\n[[control.member]]\nnode = 1\n# next\n[vault]\n"
        );
        assert_eq!(
            without_section(&renumbered, "control.member"),
            "[ control ]\nnode = 4\n# node = 7\n# next\n[vault]\n"
        );
        assert_eq!(with_value("", ("hub", "name"), "\"a\""), "\n[hub]\nname = \"a\"\n");
    }
}
