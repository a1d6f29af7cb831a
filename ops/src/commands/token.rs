//! Finds the API token: in the options, the environment, a session of `holdfast login`, or the folder of a daemon on this machine.

use std::path::{Path, PathBuf};

use api::defaults;

use super::session_file;
use crate::client::{TOKEN_HINT, Token, TokenResult, read_token_file};

const TOKEN: &str = "HOLDFAST_TOKEN";

#[derive(clap::Args, Clone, Debug, Default)]
#[command(next_help_heading = "Connection options")]
pub(super) struct TokenArgs {
    /// File with the API token [default: the token of the daemon on this machine]
    #[arg(long, value_name = "FILE")]
    token_file: Option<PathBuf>,
    /// API token; other users of this machine can see it in the process list [env: HOLDFAST_TOKEN]
    #[arg(long, value_name = "TOKEN", conflicts_with = "token_file")]
    token: Option<String>,
}

impl TokenArgs {
    /// The token for the daemon at `base`.
    pub(super) fn find(&self, base: &str) -> anyhow::Result<TokenResult> {
        let folders = [defaults::VAULT_DIR, defaults::ARCHIVE_DIR].map(Path::new);
        let env = std::env::var(TOKEN).ok().filter(|text| !text.is_empty());
        let is_given = self.token.is_some() || self.token_file.is_some() || env.is_some();
        match session_file::saved(base).filter(|_| !is_given) {
            Some(session) => Ok(Ok(session)),
            None => self.find_in(base, env, folders),
        }
    }

    fn find_in(&self, base: &str, env: Option<String>, folders: [&Path; 2]) -> anyhow::Result<TokenResult> {
        if let Some(text) = &self.token {
            return Token::new(text, "--token".to_owned()).map(Ok);
        }
        if let Some(file) = &self.token_file {
            return Token::read(file).map(Ok);
        }
        if let Some(text) = env.filter(|text| !text.is_empty()) {
            return Token::new(&text, TOKEN.to_owned()).map(Ok);
        }
        // Never send the token of a local daemon to another machine.
        if !is_here(base) {
            return Ok(Err(format!("{base} needs an API token. {TOKEN_HINT}")));
        }
        find_local(base, folders)
    }
}

/// Reads the token of a daemon on this machine.
fn find_local(base: &str, [hub, site]: [&Path; 2]) -> anyhow::Result<TokenResult> {
    let site_first = base.ends_with(port_of(defaults::SITE_HTTP_LISTEN));
    let folders = if site_first { [site, hub] } else { [hub, site] };
    let mut out_of_reach = None;
    for folder in folders {
        let file = folder.join("http-token");
        match read_token_file(&file)? {
            Ok(text) => return Token::new(&text, file.display().to_string()).map(Ok),
            Err(error) if error.is_missing() => {}
            Err(error) => out_of_reach = out_of_reach.or(Some((file, error))),
        }
    }
    Ok(Err(match out_of_reach {
        Some((file, error)) => format!(
            "Can't read the API token for {base} from {}: it {error}. Run this as root or as the daemon's user, or pass \
             the token with --token-file, --token or {TOKEN}.",
            file.display()
        ),
        None => {
            format!("No API token for {base} found in {} or {}. {TOKEN_HINT}", hub.display(), site.display())
        }
    }))
}

fn port_of(listen: &str) -> &str {
    listen.rfind(':').map_or(listen, |colon| &listen[colon..])
}

/// Whether this is a loopback address.
pub(super) fn is_here(base: &str) -> bool {
    let uri: Option<ureq::http::Uri> = base.parse().ok();
    let Some(host) = uri.as_ref().and_then(|uri| uri.host()) else { return false };
    let host = host.trim_start_matches('[').trim_end_matches(']');
    host == "localhost" || host.parse::<std::net::IpAddr>().is_ok_and(|address| address.is_loopback())
}

#[cfg(test)]
mod tests {
    use super::*;

    const HERE: &str = "http://127.0.0.1:8080";

    #[test]
    fn an_explicit_token_takes_precedence() {
        let dir = tempfile::tempdir().unwrap();
        let file = dir.path().join("token");
        std::fs::write(&file, "from-a-file\n").unwrap();
        let nowhere = [dir.path(), dir.path()];
        let env = || Some("from-env".to_owned());
        let given = TokenArgs { token: Some("given".into()), token_file: None };
        assert_eq!(given.find_in(HERE, env(), nowhere).unwrap().unwrap().text, "given");
        let by_file = TokenArgs { token: None, token_file: Some(file) };
        assert_eq!(by_file.find_in(HERE, env(), nowhere).unwrap().unwrap().text, "from-a-file");
        let none = TokenArgs::default();
        assert_eq!(none.find_in("http://hub:8080", env(), nowhere).unwrap().unwrap().from, TOKEN);
        assert!(none.find_in(HERE, Some("two words".into()), nowhere).is_err());
    }

    #[test]
    fn the_token_of_a_local_daemon_is_found() {
        let dir = tempfile::tempdir().unwrap();
        let (hub, site) = (dir.path().join("hub"), dir.path().join("site"));
        let find = |base: &str| TokenArgs::default().find_in(base, None, [&hub, &site]).unwrap();
        let error = find(HERE).unwrap_err();
        assert!(error.contains("/hub or ") && error.contains("--token-file"), "{error}");
        for folder in [&hub, &site] {
            std::fs::create_dir(folder).unwrap();
        }
        std::fs::write(site.join("http-token"), "sites").unwrap();
        assert_eq!(find(HERE).unwrap().text, "sites");
        std::fs::write(hub.join("http-token"), "hubs").unwrap();
        assert_eq!(find("http://[::1]:8080").unwrap().text, "hubs");
        assert_eq!(find("http://localhost:8081").unwrap().text, "sites");
        // Nobody elsewhere gets to see it.
        for base in ["http://10.0.0.1:8080", "http://localhost.example:8080"] {
            assert!(find(base).unwrap_err().contains("needs an API token. The token"), "{base}");
        }
    }
}
