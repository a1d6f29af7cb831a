//! What the report and the page behind a link are written with. Pure.

use api::footage::Job;
use wire::text::escape_html;

pub(super) const LINK_HEAD: &str = concat!(
    "<!doctype html>\n<html lang=\"en\">\n<meta charset=\"utf-8\">\n",
    "<meta name=\"viewport\" content=\"width=device-width, initial-scale=1\">\n<style>\n",
    include_str!("../../../../../ops/web/src/styles/tokens.css"),
    include_str!("../../../verifier/link/page.css"),
    "</style>\n",
);
pub(super) const MORE_EVENTS: &str = "There may be more events than are listed here.";

/// HTML to which text can only be added escaped.
#[derive(Default)]
pub(super) struct Page(String);

impl Page {
    pub(super) fn markup(&mut self, html: &'static str) {
        self.0 += html;
    }

    /// `tag` may have attributes.
    pub(super) fn element(&mut self, tag: &'static str, text: &str) {
        let name = tag.split(' ').next().unwrap_or(tag);
        self.0 += &format!("<{tag}>{}</{name}>\n", escape_html(text));
    }

    pub(super) fn warning(&mut self, text: &str) {
        self.element("p class=\"warning\"", text);
    }

    pub(super) fn fact(&mut self, name: &str, text: &str) {
        self.0 +=
            &format!("<tr><th scope=\"row\">{}</th><td>{}</td></tr>\n", escape_html(name), escape_html(text));
    }

    pub(super) fn code_fact(&mut self, name: &'static str, code: &str) {
        self.0 +=
            &format!("<tr><th scope=\"row\">{name}</th><td><code>{}</code></td></tr>\n", escape_html(code));
    }

    /// It is broken between two bytes.
    pub(super) fn authority(&mut self, fingerprint: &str) {
        self.markup("<tr><th scope=\"row\">Authority</th><td>");
        self.element("code class=\"pairs\"", fingerprint);
        self.markup("</td></tr>\n");
    }

    /// Only the opening tag, with `values` as further attributes.
    pub(super) fn open(&mut self, tag: &'static str, values: &[(&'static str, &str)]) {
        let values = values.iter().map(|(name, value)| format!(" {name}=\"{}\"", escape_html(value)));
        self.0 += &format!("<{tag}{}>", String::from_iter(values));
    }

    pub(super) fn text(&mut self, text: &str) {
        self.0 += &escape_html(text);
    }

    pub(super) fn html(&self) -> &str {
        &self.0
    }

    /// Nothing if there are no items.
    pub(super) fn list(&mut self, heading: &str, items: &[String]) {
        if !items.is_empty() {
            self.element("h3", heading);
            self.markup("<ul>\n");
            items.iter().for_each(|item| self.element("li", item));
            self.markup("</ul>\n");
        }
    }
}

pub(super) fn title(job: &Job) -> String {
    job.case.as_ref().map_or_else(|| format!("Export {}", job.id), |case| format!("Case {}", case.number))
}
