//! Checks that modules have no dependency cycles. Cargo enforces this between crates; this test does so within each crate,
//! at every level. A module and its descendants may use each other.
//!
//! A cycle is usually fixed by moving a shared type or function into a module that both can depend on.

#![allow(clippy::unwrap_used)] // a test's helpers panic like the test itself

use std::collections::{BTreeMap, BTreeSet};
use std::path::{Path, PathBuf};

/// This member has no sources of its own: it builds those of `dc-hub/decide` a second time.
const WITHOUT_SOURCES: &str = "tests/sim/decide";

/// The path of a module or item from the crate root.
type Name = Vec<String>;

struct Module {
    /// Imports, with their local names.
    uses: Vec<(Name, String)>,
}

struct Crate(BTreeMap<Name, Module>);

#[test]
fn modules_have_no_dependency_cycles() {
    let mut circles = Vec::new();
    let workspace = checks::root();
    let manifest = std::fs::read_to_string(workspace.join("Cargo.toml")).unwrap();
    let members = members(&manifest);
    assert!(
        members.contains(&"tests/checks"),
        "this crate is not among the members that were read: {members:?}"
    );
    for name in members.into_iter().filter(|name| *name != WITHOUT_SOURCES) {
        let found = Crate::read(&workspace.join(name).join("src"));
        assert!(!found.0.is_empty(), "{name} has no modules: has it moved?");
        circles.extend(found.circles().into_iter().map(|circle| format!("{name}: {circle}")));
    }
    assert!(circles.is_empty(), "modules use each other in a circle:\n{}", circles.join("\n"));
}

#[test]
fn cycles_are_found_through_reexports() {
    let module = |name: &str, text: &str| (split(name), text.to_owned());
    let found = Crate::of(vec![
        module("", "mod disk;\nmod index;\nmod query;\npub use disk::Disk;\n"),
        module("disk", "use super::index::{self, Index};\n"),
        module("index", "use crate::{\n    Disk,\n    query::Found,\n};\n"),
        module("query", "// use crate::disk::Disk;\nuse std::fs;\n"),
    ]);
    assert_eq!(found.circles(), ["disk → index → disk"]);
}

/// The folders of the workspace's crates. Globs are not expanded.
fn members(manifest: &str) -> Vec<&str> {
    let (_, rest) = manifest.split_once("\nmembers = [").unwrap();
    let (list, _) = rest.split_once(']').unwrap();
    list.split('"').skip(1).step_by(2).collect()
}

fn split(name: &str) -> Name {
    name.split("::").filter(|part| !part.is_empty()).map(str::to_owned).collect()
}

impl Crate {
    fn read(src: &Path) -> Self {
        let mut files = Vec::new();
        let mut folders = vec![src.to_owned()];
        while let Some(folder) = folders.pop() {
            for entry in std::fs::read_dir(folder).unwrap() {
                let path = entry.unwrap().path();
                if path.is_dir() { folders.push(path) } else { files.push(path) }
            }
        }
        let root = if src.join("lib.rs").exists() { "lib" } else { "main" };
        let modules = files.iter().filter_map(|file| {
            let name = module_of(file.strip_prefix(src).unwrap(), root)?;
            Some((name, std::fs::read_to_string(file).unwrap()))
        });
        Self::of(modules.collect())
    }

    fn of(modules: Vec<(Name, String)>) -> Self {
        let names: BTreeSet<Name> = modules.iter().map(|(name, _)| name.clone()).collect();
        let module = |(name, text): (Name, String)| {
            let leaves = statements(&text).into_iter().flat_map(|tree| leaves(&tree));
            let uses = leaves.filter_map(|(path, alias)| Some((absolute(&names, &name, path)?, alias)));
            (name.clone(), Module { uses: uses.collect() })
        };
        Self(modules.into_iter().map(module).collect())
    }

    /// The module that defines an item, following re-exports.
    fn origin(&self, item: &Name) -> Name {
        let mut item = item.clone();
        for _ in 0..8 {
            let length = (0..=item.len()).rev().find(|length| self.0.contains_key(&item[..*length]));
            let (module, rest) = item.split_at(length.unwrap_or(0));
            let uses = self.0.get(module).map(|module| module.uses.as_slice()).unwrap_or_default();
            let passed_on = rest.first().and_then(|first| uses.iter().find(|(_, alias)| alias == first));
            match passed_on {
                Some((from, _)) if *from != item => item = [from.as_slice(), &rest[1..]].concat(),
                _ => return module.to_vec(),
            }
        }
        item
    }

    /// One cycle for each group of mutually dependent modules.
    fn circles(&self) -> Vec<String> {
        // For each parent module, the dependencies between its children.
        let mut levels: BTreeMap<Name, BTreeMap<&str, BTreeSet<String>>> = BTreeMap::new();
        for (name, module) in &self.0 {
            for (used, _) in &module.uses {
                let used = self.origin(used);
                let common = name.iter().zip(&used).take_while(|(a, b)| a == b).count();
                if let (Some(part), Some(other)) = (name.get(common), used.get(common)) {
                    let level = levels.entry(name[..common].to_vec()).or_default();
                    level.entry(part).or_default().insert(other.clone());
                }
            }
        }
        let mut circles = Vec::new();
        for (level, parts) in &levels {
            let mut done = BTreeSet::new();
            for part in parts.keys().copied() {
                if !done.contains(part)
                    && let Some(circle) = circle(parts, part)
                {
                    done.extend(circle.iter().cloned());
                    let within = level.iter().map(|name| format!("{name}::")).collect::<String>();
                    circles.push(format!("{within}{}", circle.join(" → ")));
                }
            }
        }
        circles
    }
}

/// The shortest cycle through `part`.
fn circle(parts: &BTreeMap<&str, BTreeSet<String>>, part: &str) -> Option<Vec<String>> {
    let mut ways = std::collections::VecDeque::from([vec![part.to_owned()]]);
    let mut seen = BTreeSet::new();
    while let Some(way) = ways.pop_front() {
        for next in way.last().and_then(|last| parts.get(last.as_str())).into_iter().flatten() {
            let on = [way.as_slice(), std::slice::from_ref(next)].concat();
            if next == part {
                return Some(on);
            }
            if seen.insert(next.clone()) {
                ways.push_back(on);
            }
        }
    }
    None
}

/// `None` for tests, and for a `main.rs` beside a library, which only assembles it.
fn module_of(file: &Path, root: &str) -> Option<Name> {
    let path: PathBuf = file.with_extension("");
    let mut name: Name = path.iter().map(|part| part.to_string_lossy().into_owned()).collect();
    let is_test = |part: &String| part == "tests" || part.ends_with("_tests") || part == "fixtures";
    if file.extension()? != "rs" || name.iter().any(is_test) || (name == ["main"] && root != "main") {
        return None;
    }
    if name.last().is_some_and(|last| last == "mod") || name == [root] {
        name.pop();
    }
    Some(name)
}

/// The bodies of `use` statements, excluding those in tests.
fn statements(text: &str) -> Vec<String> {
    let text = text.split("#[cfg(test)]\nmod tests {").next().unwrap_or_default();
    let lines = text.lines().map(|line| line.split("//").next().unwrap_or_default());
    let code = lines.collect::<Vec<_>>().join("\n");
    let is_use = |statement: &str| {
        let last = statement.rsplit(['\n', '}']).find(|line| line.trim_start().contains("use "));
        last.is_some()
    };
    let after_use = |statement: &str| {
        let at = statement.match_indices("use ").map(|(at, _)| at).find(|at| {
            let line = statement[..*at].rsplit('\n').next().unwrap_or_default().trim();
            line.is_empty() || line.starts_with("pub")
        })?;
        Some(statement[at + 4..].split_whitespace().collect::<Vec<_>>().join(" "))
    };
    code.split(';').filter(|statement| is_use(statement)).filter_map(after_use).collect()
}

/// `a::{b, c as d}` is `a::b` under its own name, and `a::c` as `d`.
fn leaves(tree: &str) -> Vec<(Name, String)> {
    let tree = tree.trim();
    let Some((prefix, rest)) = tree.split_once('{') else {
        let (path, alias) = tree.split_once(" as ").unwrap_or((tree, ""));
        let mut path: Name = path.split("::").map(|part| part.trim().to_owned()).collect();
        if path.len() > 1 && path.last().is_some_and(|last| last == "self") {
            path.pop();
        }
        let last = path.last().cloned().unwrap_or_default();
        return vec![(path, if alias.is_empty() { last } else { alias.trim().to_owned() })];
    };
    let inner = rest.rsplit_once('}').map_or(rest, |(inner, _)| inner);
    let (mut depth, mut parts) = (0, vec![String::new()]);
    for c in inner.chars() {
        depth += i32::from(c == '{') - i32::from(c == '}');
        match c {
            ',' if depth == 0 => parts.push(String::new()),
            c => parts.last_mut().unwrap().push(c),
        }
    }
    let parts = parts.iter().filter(|part| !part.trim().is_empty());
    parts.flat_map(|part| leaves(&format!("{prefix}{}", part.trim()))).collect()
}

/// Resolves a path relative to the crate root. `None` if it is in another crate.
fn absolute(modules: &BTreeSet<Name>, module: &Name, mut path: Name) -> Option<Name> {
    let mut within = module.clone();
    match path.first()?.as_str() {
        "crate" => within.clear(),
        "self" => {}
        "super" => {
            while path.get(1).is_some_and(|next| next == "super") {
                path.remove(0);
                within.pop()?;
            }
            within.pop()?;
        }
        child => {
            let child = [within.as_slice(), &[child.to_owned()]].concat();
            return modules.contains(&child).then(|| [within, path].concat());
        }
    }
    within.extend(path.into_iter().skip(1));
    Some(within)
}
