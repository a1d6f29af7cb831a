//! Takes commands and files from the text of the guide's pages.

use anyhow::{Context, anyhow};

macro_rules! page {
    ($name:literal) => {
        Page { name: $name, text: include_str!(concat!("../../../../docs/guide/", $name)) }
    };
}

pub(super) const TRY: Page = page!("try.md");
pub(super) const INSTALL: Page = page!("install.md");
pub(super) const FLEET: Page = page!("fleet.md");
pub(super) const STANDBY: Page = page!("standby.md");
pub(super) const GATEWAY: Page = page!("gateway.md");
pub(super) const PAIRS: Page = page!("pairs.md");
pub(super) const ALERTS: Page = page!("alerts.md");
pub(super) const DRILLS: Page = page!("drills.md");

pub(super) struct Page {
    name: &'static str,
    text: &'static str,
}

impl Page {
    /// Its fenced and indented blocks. It fails unless there are `N`, so that no step is added without the test.
    pub(super) fn blocks<const N: usize>(&self) -> anyhow::Result<[String; N]> {
        let mut blocks = Vec::new();
        for (index, part) in self.text.split("```").enumerate() {
            if index % 2 == 1 {
                blocks.extend(part.split_once('\n').map(|(_language, block)| block.to_owned()));
                continue;
            }
            let indented = part.split("\n\n").filter(|paragraph| paragraph.starts_with("    "));
            let unindent = |line: &str| format!("{}\n", line.trim_start());
            blocks.extend(indented.map(|paragraph| paragraph.lines().map(unindent).collect::<String>()));
        }
        blocks
            .try_into()
            .map_err(|blocks| anyhow!("{} has other steps than this test: {blocks:#?}", self.name))
    }

    /// The first text between backticks that begins with `start`.
    pub(super) fn inline(&self, start: &str) -> anyhow::Result<&'static str> {
        let mut spans = self.text.split('`').skip(1).step_by(2);
        spans.find(|span| span.starts_with(start)).with_context(|| format!("{} lacks `{start}`", self.name))
    }
}

#[test]
fn the_first_page_is_short() {
    let words = INSTALL.text.split_whitespace().count();
    assert!(words < 400, "it has {words} words");
}

#[test]
fn the_walk_knows_every_page_to_start_with() {
    let list =
        page!("README.md").text.split("\n## ").find(|section| section.starts_with("Start here")).unwrap();
    let linked = Vec::from_iter(list.split("](").skip(1).filter_map(|rest| rest.split(')').next()));
    assert_eq!(linked, [TRY, INSTALL, FLEET, STANDBY, GATEWAY, PAIRS, ALERTS, DRILLS].map(|page| page.name));
}
