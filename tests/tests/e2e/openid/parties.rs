//! The provider of `tests/openid`, and a browser without a screen.

use std::collections::BTreeMap;
use std::io::{BufRead, BufReader};
use std::process::{Child, ChildStdout, Command, Stdio};

use anyhow::{Context, bail, ensure};
use serde_json::Value;
use ureq::http::{Request, header};

pub(super) const SECRET: &str = "a secret of the provider and the hub";

pub(super) struct Provider {
    process: Child,
    pub(super) issuer: String,
    /// Kept open, since writing to a closed pipe would kill the provider.
    _output: BufReader<ChildStdout>,
}

impl Provider {
    pub(super) fn start(redirect: &str) -> anyhow::Result<Self> {
        let tools = std::env::var("HOLDFAST_TOOLS").context("run `ops/setup.sh --tests` first")?;
        let script = std::path::Path::new(env!("CARGO_MANIFEST_DIR")).join("openid/provider.mjs");
        let modules = format!("{tools}/openid/node_modules");
        let mut node = Command::new("setpriv");
        node.args(["--pdeathsig", "KILL", "node"]).arg(script).args([&modules, SECRET, redirect]);
        let mut process = node.stdout(Stdio::piped()).stderr(Stdio::null()).spawn()?;
        let mut issuer = String::new();
        let mut output = BufReader::new(process.stdout.take().context("no output")?);
        output.read_line(&mut issuer)?;
        ensure!(!issuer.is_empty(), "the provider did not start: has `ops/setup.sh --tests` run?");
        Ok(Self { process, issuer: issuer.trim().to_owned(), _output: output })
    }

    /// Replaces claims of one person.
    pub(super) fn set(&self, subject: &str, claims: &Value) -> anyhow::Result<()> {
        let url = format!("{}/people/{subject}", self.issuer);
        ensure!(Browser::default().call("PUT", &url, claims)?.0 == 204);
        Ok(())
    }
}

impl Drop for Provider {
    fn drop(&mut self) {
        let _ = self.process.kill();
        let _ = self.process.wait();
    }
}

/// Follows redirects, keeps cookies, and fills in the provider's forms.
#[derive(Default)]
pub(super) struct Browser(BTreeMap<(String, String), String>);

impl Browser {
    pub(super) fn sign_in(&mut self, url: &str, name: &str) -> anyhow::Result<String> {
        let (mut url, mut form) = (url.to_owned(), None);
        for _ in 0..20 {
            let (_, text, next) = match form.take() {
                Some(form) => {
                    self.request("POST", &url, Some(("application/x-www-form-urlencoded", form)))?
                }
                None => self.request("GET", &url, None)?,
            };
            if let Some(next) = next {
                url = next;
                continue;
            }
            let Some(action) = text.split("action=\"").nth(1).and_then(|rest| rest.split('"').next()) else {
                return Ok(text);
            };
            url = absolute(&url, action)?;
            let is_login = text.contains("value=\"login\"");
            let fields = if is_login {
                format!("prompt=login&login={name}&password=x")
            } else {
                "prompt=consent".to_owned()
            };
            form = Some(fields);
        }
        bail!("the provider asks for ever")
    }

    pub(super) fn open(&mut self, url: &str) -> anyhow::Result<(u16, Value)> {
        let (status, text, _) = self.request("GET", url, None)?;
        Ok((status, serde_json::from_str(&text)?))
    }

    pub(super) fn call(&mut self, method: &str, url: &str, body: &Value) -> anyhow::Result<(u16, Value)> {
        let body = (!body.is_null()).then(|| ("application/json", body.to_string()));
        let (status, text, _) = self.request(method, url, body)?;
        Ok((status, serde_json::from_str(&text).unwrap_or_default()))
    }

    fn request(
        &mut self,
        method: &str,
        url: &str,
        body: Option<(&str, String)>,
    ) -> anyhow::Result<(u16, String, Option<String>)> {
        let config = ureq::Agent::config_builder().http_status_as_error(false).max_redirects(0);
        let agent: ureq::Agent = config.build().into();
        let host = url.split('/').nth(2).context("no host")?.to_owned();
        let cookies = self.0.iter().filter(|((of, _), _)| *of == host);
        let cookies: Vec<_> = cookies.map(|((_, name), value)| format!("{name}={value}")).collect();
        let request = Request::builder().method(method).uri(url).header(header::COOKIE, cookies.join("; "));
        let request = request.header("sec-fetch-site", "same-origin");
        let mut response = match body {
            Some((kind, body)) => agent.run(request.header(header::CONTENT_TYPE, kind).body(body)?)?,
            None => agent.run(request.body(())?)?,
        };
        for cookie in response.headers().get_all(header::SET_COOKIE) {
            let pair = cookie.to_str()?.split(';').next().unwrap_or_default();
            let (name, value) = pair.split_once('=').context("an odd cookie")?;
            self.0.insert((host.clone(), name.to_owned()), value.to_owned());
        }
        let next = response.headers().get(header::LOCATION).map(|next| absolute(url, next.to_str()?));
        let text = response.body_mut().read_to_string()?;
        Ok((response.status().as_u16(), text, next.transpose()?))
    }
}

fn absolute(base: &str, link: &str) -> anyhow::Result<String> {
    Ok(match link.starts_with('/') {
        true => base.splitn(4, '/').take(3).collect::<Vec<_>>().join("/") + link,
        false => link.to_owned(),
    })
}
