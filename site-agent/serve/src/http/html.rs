//! Pages for people without an account. The plain ones have no script and load nothing, so they also work from a disk, and in print.

use axum::body::Body;
use axum::http::{HeaderName, header};
use axum::response::{IntoResponse, Response};
use base64::prelude::{BASE64_STANDARD, Engine};
use ring::digest::{SHA256, digest};
use wire::text::escape_html;

const POLICY: &str = "default-src 'none'; style-src 'unsafe-inline'; base-uri 'none'; form-action 'none'; frame-ancestors 'none'";
const STYLE: &str = "\
body{font:11pt/1.45 system-ui,sans-serif;color:#111;background:#fff;max-width:50rem;margin:2rem auto;padding:0 1rem;\
overflow-wrap:break-word}\
h1{font-size:1.5rem}h2{font-size:1.2rem;margin-top:2rem;border-bottom:1px solid #999}h3{font-size:1rem;margin-bottom:.3rem}\
h2,h3{break-after:avoid}tr,li{break-inside:avoid}table{border-collapse:collapse;width:100%}\
th,td{text-align:left;vertical-align:top;padding:.2rem .8rem .2rem 0}th[scope=row]{width:9rem}\
code{font-size:.9em}code,td{overflow-wrap:anywhere}.warning{font-weight:bold;border:2px solid;padding:.5rem}\
code.pairs{display:inline-block;max-width:48.5ch}thead h2{margin-top:1.6rem}thead th{padding:0}\
@page{margin:18mm;@bottom-right{content:'Page ' counter(page) ' of ' counter(pages);font:9pt system-ui,sans-serif}}\
@media print{body{margin:0;max-width:none}}";

/// `title` is text, `body` is HTML. In print, each page has the title at its foot.
pub(crate) fn document(title: &str, body: &str) -> String {
    let (footer, title) = (escape_css(title), escape_html(title));
    let footer = format!("@page{{@bottom-left{{content:'{footer}';font:9pt system-ui,sans-serif}}}}");
    format!(
        "<!doctype html>\n<html lang=\"en\">\n<meta charset=\"utf-8\">\n\
         <meta name=\"viewport\" content=\"width=device-width, initial-scale=1\">\n\
         <title>{title}</title>\n<style>{STYLE}{footer}</style>\n<main>\n<h1>{title}</h1>\n{body}</main>\n</html>\n"
    )
}

/// For a string in a style sheet. A space ends each escape.
fn escape_css(text: &str) -> String {
    text.chars().map(|letter| format!("\\{:x} ", u32::from(letter))).collect()
}

/// The address of such a page may be a secret.
pub(crate) fn response(page: impl Into<Body>) -> Response {
    response_under(POLICY, page.into())
}

/// Ends the page with `script`. No other can run in it, and it reaches only this server.
pub(crate) fn response_with_script(page: &str, script: &str) -> Response {
    let hash = BASE64_STANDARD.encode(digest(&SHA256, script.as_bytes()));
    let policy =
        format!("{POLICY}; script-src 'sha256-{hash}'; img-src 'self'; media-src 'self'; connect-src 'self'");
    response_under(&policy, format!("{page}<script type=\"module\">{script}</script>\n</html>\n").into())
}

/// For a page whose form goes to this server.
pub(crate) fn response_with_form(page: &str) -> Response {
    response_under(&POLICY.replace("form-action 'none'", "form-action 'self'"), page.to_owned().into())
}

fn response_under(policy: &str, page: Body) -> Response {
    let headers = [
        (header::CONTENT_TYPE, "text/html; charset=utf-8"),
        (header::CACHE_CONTROL, "no-store"),
        (header::CONTENT_SECURITY_POLICY, policy),
        (header::X_CONTENT_TYPE_OPTIONS, "nosniff"),
        (header::REFERRER_POLICY, "no-referrer"),
        (HeaderName::from_static("x-robots-tag"), "noindex, nofollow"),
    ];
    (headers, page).into_response()
}
