//! The page behind a link: it plays each camera or clip, shows its gaps, and checks its file. Pure.
//!
//! Its script is in `verifier/link`. Without the script, the videos still play and download.

use api::footage::{
    BUNDLE_FILE, CaseLink, CutCopy, ExportedFile, FileCheck, FileGap, FileVerdict, Job, JobPart, REPORT_FILE,
    SourcePeriod,
};
use api::status::human;
use axum::response::Response;
use wire::{TimeRange, UnixMicros};

use super::markup::{LINK_HEAD, MORE_EVENTS, Page, title};
use super::report::INCOMPLETE;
use super::times::LocalTimes;
use crate::http::html;
use crate::video::verifier;

const CHECK_FORM: &str = include_str!("../../../verifier/link/check.html");
/// So many videos show their first picture at once. The others load when they are played.
const PRELOADED_MAX: usize = 4;

/// `path` is the link's own.
pub(super) fn response(job: &Job, link: &CaseLink, path: &str) -> Response {
    html::response_with_script(LinkPage::write(job, link, path).html(), verifier::LINK_SCRIPT)
}

struct LinkPage<'a> {
    page: Page,
    job: &'a Job,
    times: LocalTimes,
    path: &'a str,
}

impl<'a> LinkPage<'a> {
    fn write(job: &'a Job, link: &CaseLink, path: &'a str) -> Page {
        let mut all = Self { page: Page::default(), job, times: LocalTimes::of(job), path };
        all.head(link);
        if job.is_incomplete() && !job.files.iter().any(ExportedFile::has_failed) {
            all.page.warning(&format!("{INCOMPLETE} The report names each time."));
        }
        all.page.markup(CHECK_FORM);
        all.page.markup("<div class=\"cameras\">\n");
        for (index, part) in job.parts().enumerate() {
            let mut files = job.files.iter().filter(|file| part.has(file));
            all.camera(&part, files.next(), index < PRELOADED_MAX);
            files.for_each(|file| all.camera(&part, Some(file), index < PRELOADED_MAX));
            job.cut_copy_of(&part).into_iter().for_each(|copy| all.cut_copy(copy));
        }
        all.page.markup("</div>\n");
        all.stills();
        all.foot(link);
        all.page
    }

    fn head(&mut self, link: &CaseLink) {
        let (job, zone) = (self.job, self.times.zone_name().to_owned());
        let page = &mut self.page;
        page.markup(LINK_HEAD);
        page.element("title", &title(job));
        page.open("main", &[("data-zone", &zone), ("data-site", job.names.of_site(job.site.as_str()))]);
        page.markup("<header>\n<div>\n");
        page.element("h1", &title(job));
        page.markup("<p>");
        page.element("b", &format!("{},", job.names.of_site(job.site.as_str())));
        page.text(&self.times.plain_range(job.from_us, job.to_us));
        page.markup("</p>\n");
        job.case.iter().for_each(|case| page.element("p class=\"soft\"", &case.reason));
        let sender = job.exported_by.as_ref().filter(|_| link.by == job.by).unwrap_or(&link.by);
        page.element("p", &format!("Sent by {sender} to {}.", link.recipient));
        page.element(
            "p class=\"soft\" id=\"zone\"",
            &format!("All times on this page are in the time zone {zone}."),
        );
        page.markup("</div>\n");
        let everything = format!("Download everything as one ZIP file, {}", human::bytes(job.video_bytes()));
        self.download("a class=\"btn\"", BUNDLE_FILE, &everything);
        self.page.markup("</header>\n");
    }

    fn download(&mut self, tag: &'static str, name: &str, text: &str) {
        self.page.open(tag, &[("href", &format!("{}/files/{name}", self.path))]);
        self.page.text(text);
        self.page.markup("</a>");
    }

    fn camera(&mut self, part: &JobPart<'_>, file: Option<&ExportedFile>, is_preloaded: bool) {
        let job = self.job;
        let (name, [from, to]) = (
            job.names.of_camera(part.stream.camera()),
            [part.range.start, part.range.end].map(|at| at.0.to_string()),
        );
        let mut heading = part.clip.map_or_else(|| name.to_owned(), |index| format!("{}. {name}", index + 1));
        if let Some(stream) = file.and_then(|file| file.stand_in.as_ref()) {
            heading += &format!(", stream {stream}");
        }
        self.page.open(
            "section class=\"camera\"",
            &[("aria-label", &heading), ("data-name", name), ("data-from", &from), ("data-to", &to)],
        );
        self.page.element("h2", &heading);
        if part.clip.is_some() {
            self.page.markup("<p>");
            self.page
                .element("span class=\"soft\"", &self.times.plain_range(part.range.start, part.range.end));
            self.page.text(part.note);
            self.page.markup("</p>\n");
        }
        match file {
            Some(file) => {
                self.player(file, is_preloaded);
                self.gaps(file);
                self.events(file);
                self.files(file);
            }
            None => {
                self.page.warning(&format!("There is no video of this camera: {}.", job.why_no_file(part)))
            }
        }
        self.page.markup("</section>\n");
    }

    fn player(&mut self, file: &ExportedFile, is_preloaded: bool) {
        let page = &mut self.page;
        let address = |name: &str| format!("{}/videos/{name}", self.path);
        let played = address(file.viewing_copy.as_ref().map_or(&file.name, |copy| &copy.name));
        let times = serde_json::to_string(&file.times).unwrap_or_default();
        let (original, bytes) = (address(&file.name), file.bytes.to_string());
        page.open("figure", &[("data-original", &original), ("data-bytes", &bytes), ("data-times", &times)]);
        let preload = if is_preloaded { "metadata" } else { "none" };
        page.open(
            "video controls playsinline controlslist=\"nodownload\"",
            &[("preload", preload), ("src", &played)],
        );
        page.markup("</video>\n<figcaption>");
        match file.viewing_copy {
            Some(_) => page.markup("<b class=\"mark\">Viewing copy, not evidence</b>"),
            None if self.job.masking.is_some() => {
                page.markup("<b class=\"mark\" data-masked>Masked copy, not the original</b>")
            }
            None => page.markup("<span>Original</span>"),
        }
        page.markup(
            "<time></time></figcaption>\n</figure>\n<div class=\"unplayable\" role=\"status\"></div>\n",
        );
        if file.has_failed() {
            page.warning("This video failed the sender's own check. The report says why.");
        }
        file.stand_in_note().iter().for_each(|note| page.element("p", note));
        if file.incomplete {
            page.warning("This video is incomplete.");
        }
        file.stopped.iter().for_each(|why| page.warning(&format!("This video ends early: {why}.")));
    }

    /// Its pictures show their time, so it needs none of the page's tools.
    fn cut_copy(&mut self, copy: &CutCopy) {
        let Some(file) = &copy.file else { return };
        let heading = format!("{}, cut copy", self.job.names.of_camera(&copy.camera));
        self.page.open("section class=\"cut-copy\"", &[("aria-label", &heading)]);
        self.page.element("h2", &heading);
        self.page.open(
            "video controls playsinline preload=\"none\" controlslist=\"nodownload\"",
            &[("src", &format!("{}/videos/{}", self.path, file.name))],
        );
        self.page.markup("</video>\n");
        self.page.element("p", &format!("{}. {}", self.period(copy.from_us, copy.to_us), CutCopy::NOTE));
        self.page.markup("<dl>\n");
        self.page.element("dt", &format!("Cut copy, not the original: H.264, {}", human::bytes(file.bytes)));
        self.page.markup("<dd>");
        self.download("a", &file.name, &file.name);
        self.page.element("code", &format!("SHA-256 {}", file.sha256));
        self.page.markup("</dd>\n</dl>\n</section>\n");
    }

    fn events(&mut self, file: &ExportedFile) {
        let Some(events) = &file.events else { return };
        self.page.markup("<ul class=\"gaps events\" aria-label=\"Events\">\n");
        for event in &events.listed {
            self.page.open("li", &[("data-from", &event.at_us.0.to_string())]);
            self.page
                .element("span", &format!("{} {}", self.times.zoned(event.at_us).strftime("%T"), event.text));
            self.page.markup("</li>\n");
        }
        if !events.complete {
            self.page.element("li class=\"soft\"", MORE_EVENTS);
        }
        self.page.markup("</ul>\n");
    }

    fn stills(&mut self) {
        let job = self.job;
        if job.stills.is_empty() {
            return;
        }
        self.page.markup("<h2>Stills</h2>\n<div class=\"stills\">\n");
        for still in &job.stills {
            let caption = format!(
                "{}, {}",
                job.names.of_camera(&still.moment.camera),
                self.times.plain(still.moment.at_us)
            );
            let Some(file) = &still.file else {
                self.page.warning(&format!("{caption}: no picture could be made."));
                continue;
            };
            self.page.markup("<figure>");
            self.page.open("img", &[("src", &format!("{}/videos/{}", self.path, file.name)), ("alt", "")]);
            self.page.markup("<figcaption>");
            self.download("a", &file.name, &caption);
            self.page.markup("</figcaption></figure>\n");
        }
        self.page.markup("</div>\n");
    }

    fn period(&self, from: UnixMicros, to: UnixMicros) -> String {
        format!("{}, {}", self.times.plain_range(from, to), human::duration(to.since(from)))
    }

    fn gaps(&mut self, file: &ExportedFile) {
        let listed = file.check.as_ref().map_or(&[][..], |check| &check.gaps);
        // A bar that lacks some of the gaps would show them as recorded.
        let is_whole = |check: &&FileCheck| check.verdict != FileVerdict::Failed && listed.len() >= file.gaps;
        if let Some(check) = file.check.as_ref().filter(is_whole) {
            self.bar(check, self.job.range_of(file));
        }
        match file.gaps {
            0 if file.check.as_ref().filter(is_whole).is_none() => {}
            0 => self.page.element("p class=\"soft\"", "No gaps."),
            count => {
                self.page.element("h3", &format!("{}, which the video skips", human::count(count, "gap")))
            }
        }
        self.page.markup("<ul class=\"gaps\">\n");
        for FileGap { from_us, to_us, why } in listed {
            // What follows is meant for a technician, and is in the report.
            let cause = why.split_once(" (").map_or(why.as_str(), |(cause, _)| cause);
            let text = format!("{}: {cause}", self.period(*from_us, *to_us));
            self.page.open("li", &[("data-from", &from_us.0.to_string())]);
            self.page.element("span", &text);
            self.page.markup("</li>\n");
        }
        if file.gaps > listed.len() {
            self.page.element("li", "The report lists all of them.");
        }
        self.page.markup("</ul>\n");
        for SourcePeriod { from_us, to_us, source, .. } in file.check.iter().flat_map(|check| &check.sources)
        {
            let text = format!("{}: {}", self.period(*from_us, *to_us), source.description());
            self.page.element("p class=\"soft\"", &text);
        }
    }

    /// The list below it says the same in words.
    fn bar(&mut self, check: &FileCheck, range: TimeRange) {
        let share = |at: UnixMicros| {
            (100.0 * at.since(range.start).as_secs_f64() / range.end.since(range.start).as_secs_f64())
                .min(100.0)
        };
        self.page.markup("<div class=\"bar\" aria-hidden=\"true\">");
        for gap in &check.gaps {
            let (start, end) = (share(gap.from_us), share(gap.to_us));
            let place = format!("--start:{start:.3}%;width:{:.3}%", end - start);
            self.page.open("i class=\"gap\"", &[("style", &place)]);
            self.page.markup("</i>");
        }
        self.page.markup("</div>\n");
    }

    fn files(&mut self, file: &ExportedFile) {
        let codec = file.codec.as_ref().map(|codec| format!("{codec}, ")).unwrap_or_default();
        self.page.markup("<div class=\"result\"></div>\n<dl>\n");
        let what =
            if self.job.masking.is_some() { "Masked copy, without sound" } else { "Original, the evidence" };
        self.page.element("dt", &format!("{what}: {codec}{}", human::bytes(file.bytes)));
        self.page.markup("<dd>");
        self.download("a", &file.name, &file.name);
        file.sha256.iter().for_each(|sha256| self.page.element("code", &format!("SHA-256 {sha256}")));
        self.page.markup("</dd>\n");
        if let Some(copy) = &file.viewing_copy {
            self.page
                .element("dt", &format!("Viewing copy, not evidence: H.264, {}", human::bytes(copy.bytes)));
            self.page.markup("<dd>");
            self.download("a", &copy.name, &copy.name);
            self.page.element(
                "span",
                "Converted from the original, so that every browser plays it. It may show less detail.",
            );
            self.page.markup("</dd>\n");
        }
        if let Some(why) = &file.no_viewing_copy {
            self.page.element("dt", "No viewing copy");
            self.page.element("dd", &format!("None was made: {why}."));
        }
        self.page.markup("</dl>\n");
    }

    fn foot(&mut self, link: &CaseLink) {
        self.page.markup("<footer>\n<h2>About these files</h2>\n<dl>\n");
        if self.job.report.is_some() {
            self.page.markup("<dt>What is in the videos, what is missing, and who signed them</dt><dd>");
            self.download("a", REPORT_FILE, REPORT_FILE);
            self.page.markup("</dd>\n");
        }
        self.page.markup("<dt>Checks a downloaded video on your own computer, without a network</dt><dd>");
        self.download("a", verifier::FILE_NAME, verifier::FILE_NAME);
        let page = &mut self.page;
        page.markup("</dd>\n</dl>\n<table>\n");
        page.fact("Site", &self.job.site_title());
        page.fact("Link ends", &self.times.plain(link.until_us));
        page.markup(
            "</table>\n<p class=\"soft\">What you open, play and download through this link is logged, ",
        );
        page.markup("with its time and your address.</p>\n</footer>\n</main>\n");
    }
}

#[cfg(test)]
mod tests {
    use serde_json::json;

    use super::*;

    #[test]
    fn a_case_of_an_earlier_release_opens_and_typed_text_stays_text() {
        let file = json!({ "name": "a.mp4", "camera": "till-1", "bytes": 5, "gaps": 2 });
        let job = json!({
            "id": "ab", "site": "shop-1", "streams": ["till-1/main", "yard/main"], "from_us": 0, "to_us": 1, "by": "vera",
            "created_us": 0, "state": "done", "detail": "", "progress": 1.0, "files": [file],
            "case": { "number": "</title><script>", "reason": "<img>" },
            "names": { "site": "<img>", "cameras": { "yard": "\"><script>" } },
        });
        let link = json!({ "number": 1, "recipient": "<img>", "by": "vera", "created_us": 0, "until_us": 1, "uses": 0 });
        let (job, link): (Job, CaseLink) =
            (serde_json::from_value(job).unwrap(), serde_json::from_value(link).unwrap());
        let page = LinkPage::write(&job, &link, "/l");
        let page = page.html();
        for part in [
            "src=\"/l/videos/a.mp4\"",
            "2 gaps",
            "The report lists all",
            "no video of this camera",
            "zone UTC",
        ] {
            assert!(page.contains(part), "{part} isn't in {page}");
        }
        assert!(
            ["<script", "<img", "<div class=\"bar\"", "No gaps"].iter().all(|part| !page.contains(part)),
            "{page}"
        );
    }
}
