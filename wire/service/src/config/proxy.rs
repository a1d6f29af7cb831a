//! Which web proxy a site or a gateway has: that of its configuration, else that of `https_proxy`, else the one that it
//! joined with.
//!
//! Only a wrong setting is an error. A variable may be meant for other programs, so a wrong one gets a warning.

use std::path::{Path, PathBuf};
use std::sync::Arc;

use input::proxy::{ProxyUrl, ProxyUrlError};
use input::{Noted, file, pasted};
use wire::transport::Proxy;

use super::check::Validator;
use super::values::Text;

/// Where `join` keeps the proxy. A file of its own works beside a configuration that `join` doesn't write.
pub fn joined_file(config: &Path) -> PathBuf {
    config.with_extension("proxy")
}

/// The value of a setting or an option: a URL, or `none`.
pub fn stated(text: &str) -> Result<Option<Arc<Proxy>>, ProxyUrlError> {
    match pasted::trim(text).to_ascii_lowercase().as_str() {
        "" | "none" => Ok(None),
        _ => Ok(Some(Proxy::new(text.parse()?, ""))),
    }
}

/// The proxy if none is stated. The notes say what was ignored.
pub fn implied(config: &Path, env: &[(String, String)]) -> Noted<Option<Arc<Proxy>>> {
    let mut notes = Vec::new();
    if let Some((name, text)) = variable(env, ["https_proxy", "HTTPS_PROXY"]) {
        let no_proxy = variable(env, ["no_proxy", "NO_PROXY"]).map_or("", |(_, list)| list.as_str());
        match text.parse::<ProxyUrl>() {
            Ok(url) => return Noted::sure(Some(Proxy::new(url, no_proxy))),
            Err(error) => notes.push(format!("the variable {name} is ignored, because it {error}")),
        }
    }
    let path = joined_file(config);
    let joined = match file::read_text(&path, file::SECRET) {
        Ok(text) => stated(&text).map_err(|error| error.to_string()),
        Err(error) if error.is_missing() => Ok(None),
        Err(error) => Err(error.to_string()),
    };
    let value = joined.unwrap_or_else(|why| {
        notes.push(format!("{} is ignored, because it {why}", path.display()));
        None
    });
    Noted { value, notes }
}

fn variable<'a>(env: &'a [(String, String)], names: [&str; 2]) -> Option<&'a (String, String)> {
    let find = |wanted: &str| env.iter().find(|(name, value)| name == wanted && !value.trim().is_empty());
    names.into_iter().find_map(find)
}

pub fn check(
    (key, setting): (&str, Option<Text>),
    env: &[(String, String)],
    check: &mut Validator,
) -> Option<Arc<Proxy>> {
    let config = check.file().to_owned();
    let Some(Text(text)) = setting else {
        let joined = joined_file(&config);
        if joined.exists() {
            check.warn_unless_private(key, &joined);
        }
        return implied(&config, env).tell(|note| check.warn(key, note));
    };
    let proxy = check.parsed(key, &text, stated)??;
    if proxy.url().login().is_some() && !env.iter().any(|(_, value)| *value == text) {
        check.warn_unless_private(key, &config);
    }
    Some(proxy)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_usable_variable_has_precedence_over_the_joined_proxy() {
        let folder = tempfile::tempdir().unwrap();
        let config = folder.path().join("site.toml");
        let read = |env: &[(&str, &str)]| {
            let env: Vec<_> = env.iter().map(|(name, value)| (name.to_string(), value.to_string())).collect();
            let Noted { value, notes } = implied(&config, &env);
            let used = value.filter(|proxy| proxy.detour("hub.test", 7443).is_some());
            (used.map(|proxy| proxy.url().host).unwrap_or_default(), notes.concat())
        };
        assert_eq!(read(&[("http_proxy", "other:1")]), (String::new(), String::new()));
        std::fs::write(folder.path().join("site.proxy"), "http://joined:1\n").unwrap();
        assert_eq!(read(&[]).0, "joined");
        assert_eq!(read(&[("HTTPS_PROXY", "upper:1"), ("https_proxy", "lower:1")]).0, "lower");
        assert_eq!(read(&[("HTTPS_PROXY", "upper:1"), ("https_proxy", "")]).0, "upper");
        assert_eq!(read(&[("https_proxy", "lower:1"), ("NO_PROXY", "hub.test")]).0, "");
        let (used, note) = read(&[("https_proxy", "socks5://anna:s3cret@lower:1")]);
        assert!(used == "joined" && note.contains("https_proxy is ignored") && !note.contains("s3cret"));
    }

    #[test]
    fn none_switches_the_proxy_off() {
        assert_eq!(stated(" None\n"), Ok(None));
    }
}
