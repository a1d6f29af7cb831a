//! The HTML file that checks an export offline. Its scripts are joined but not minified, so that an expert witness can
//! read what it does.

use axum::http::header;
use axum::response::{IntoResponse, Response};

/// Its name among the files of every export.
pub(crate) const FILE_NAME: &str = "verify.html";

/// The check itself, which needs no browser.
macro_rules! check_script {
    () => {
        concat!(
            "\n\"use strict\";\n",
            include_str!("../../verifier/bytes.js"),
            include_str!("../../verifier/blake3.js"),
            include_str!("../../verifier/periods.js"),
            include_str!("../../verifier/document.js"),
            include_str!("../../verifier/recording.js"),
            include_str!("../../verifier/export.js"),
            include_str!("../../verifier/seekable.js"),
            include_str!("../../verifier/entries.js"),
            include_str!("../../verifier/certificates.js"),
            include_str!("../../verifier/signatures.js"),
            include_str!("../../verifier/authority.js"),
            include_str!("../../verifier/signers.js"),
            include_str!("../../verifier/locate.js"),
            include_str!("../../verifier/completeness.js"),
            include_str!("../../verifier/findings.js"),
            include_str!("../../verifier/proof.js"),
            include_str!("../../verifier/compat.js"),
            include_str!("../../verifier/masked.js"),
            include_str!("../../verifier/verify.js"),
            include_str!("../../verifier/wording.js"),
        )
    };
}

/// The first script does the check; the second shows the result.
pub const VERIFIER_PAGE: &str = concat!(
    include_str!("../../verifier/page.html"),
    "<script>",
    check_script!(),
    "</script>\n<script>\n\"use strict\";\n",
    include_str!("../../verifier/elements.js"),
    include_str!("../../verifier/page.js"),
    "</script>\n</html>\n",
);

/// Of the page behind a case's link, which checks the videos in the same way, and plays them as the web interface does.
pub(crate) const LINK_SCRIPT: &str = concat!(
    check_script!(),
    include_str!("../../verifier/elements.js"),
    include_str!("../../verifier/link/remote-file.js"),
    include_str!("../../../../ops/web/src/player/common/frames.js"),
    include_str!("../../../../ops/web/src/player/common/steer.js"),
    include_str!("../../../../ops/web/src/player/common/still.js"),
    include_str!("../../../../ops/web/src/player/common/zoom.js"),
    include_str!("../../verifier/link/clip.js"),
    include_str!("../../verifier/link/player.js"),
    include_str!("../../verifier/link/check.js"),
);

pub(crate) fn download() -> Response {
    let headers = [
        (header::CONTENT_TYPE, "text/html; charset=utf-8".to_owned()),
        (header::CONTENT_DISPOSITION, format!("attachment; filename=\"{FILE_NAME}\"")),
    ];
    (headers, VERIFIER_PAGE).into_response()
}
