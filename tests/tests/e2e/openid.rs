//! People sign in with a real OpenID provider.

use std::collections::BTreeMap;
use std::io::{BufRead, BufReader};
use std::process::{Child, ChildStdout, Command, Stdio};

use anyhow::{Context, bail, ensure};
use holdfast_tests::scene::{PATIENCE, QUICK, camera, play, site};
use serde_json::{Value, json};
use testbed::rig::wait_until;
use ureq::http::{Request, header};

const SECRET: &str = "a secret of the provider and the hub";
const GROUPS: &str = r#"
[openid]
groups_scope = "groups"
[[openid.group]]
name = "guards"
role = "operator"
sites = ["shop-1"]
[[openid.group]]
name = "it"
role = "administrator"
"#;

#[test]
fn people_sign_in_with_their_organizations_account() {
    holdfast_tests::browser::isolate_network();
    play(&[site("shop-1", vec![camera("till-1")])], &QUICK, |scene| {
        let base = format!("http://{}", scene.rig.hub_http);
        let provider = Provider::start(&format!("{base}/api/v1/openid/callback"))?;
        let secret = scene.file("openid-secret");
        std::fs::write(&secret, SECRET)?;
        scene.secrets.push(SECRET.to_owned());
        let settings = [
            ("ISSUER", provider.issuer.as_str()),
            ("CLIENT_ID", "holdfast"),
            ("SECRET_FILE", secret.to_str().context("the path is no text")?),
            ("HUB", &base),
        ];
        let settings = settings.map(|(key, value)| format!("HOLDFAST__OPENID__{key}={value}"));
        scene.rig.environment.extend(settings);
        scene.rig.start_hub()?;
        let ada = json!({ "user": "ada@example.com", "grants": [{ "role": "viewer", "scope": "all" }] });
        scene.rig.hub()?.post("/users", &ada)?;

        let start = format!("{base}/api/v1/openid/sign-in");
        let mut browser = Browser::default();
        let page = browser.sign_in(&start, "ada")?;
        ensure!(page.contains("Signed in"), "{page}");
        let session: Value = serde_json::from_str(&browser.open(&format!("{base}/api/v1/session"), None)?.1)?;
        ensure!(session["name"] == "ada@example.com", "{session}");

        let stranger = Browser::default().sign_in(&start, "bob")?;
        ensure!(stranger.contains("bob@example.com has no account here"), "{stranger}");
        let unverified = Browser::default().sign_in(&start, "eve")?;
        ensure!(unverified.contains("has not verified the email address"), "{unverified}");
        // Replay another user's provider response in a browser that hasn't started signing in.
        let foreign =
            Browser::default().open(&format!("{base}/api/v1/openid/callback?code=x&state=y"), None)?;
        ensure!(foreign.0 == 400, "{foreign:?}");
        holdfast_tests::browser::run(scene, "single-sign-on")?;
        scene.rig.stop_hub()?;

        let config = std::fs::read_to_string(scene.rig.hub_config())?;
        std::fs::write(scene.rig.hub_config(), config + GROUPS)?;
        scene.rig.start_hub()?;
        let grants = |browser: &mut Browser| {
            let (_, session) = browser.open(&format!("{base}/api/v1/session"), None)?;
            anyhow::Ok(serde_json::from_str::<Value>(&session)?["grants"].take())
        };
        wait_until("the hub has read its accounts", PATIENCE, || Ok(grants(&mut browser)?.is_array()))?;
        let mut guard = Browser::default();
        let page = guard.sign_in(&start, "bob")?;
        let expected = json!([{ "role": "operator", "scope": { "sites": ["shop-1"] }, "export": false }]);
        ensure!(grants(&mut guard)? == expected, "{page}");
        let page = Browser::default().sign_in(&start, "ada")?;
        ensure!(page.contains("is in no group") && grants(&mut browser)?.is_null(), "{page}");
        scene.rig.stop()
    });
}

struct Provider {
    process: Child,
    issuer: String,
    /// Kept open, since writing to a closed pipe would kill the provider.
    _output: BufReader<ChildStdout>,
}

impl Provider {
    fn start(redirect: &str) -> anyhow::Result<Self> {
        let tools = std::env::var("HOLDFAST_TOOLS").context("run `. ops/env.sh` first")?;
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
}

impl Drop for Provider {
    fn drop(&mut self) {
        let _ = self.process.kill();
        let _ = self.process.wait();
    }
}

/// Follows redirects, keeps cookies, and fills in the provider's forms.
#[derive(Default)]
struct Browser(BTreeMap<(String, String), String>);

impl Browser {
    fn sign_in(&mut self, url: &str, name: &str) -> anyhow::Result<String> {
        let (mut url, mut form) = (url.to_owned(), None);
        for _ in 0..20 {
            let (_, text, next) = self.request(&url, form.take())?;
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

    fn open(&mut self, url: &str, form: Option<String>) -> anyhow::Result<(u16, String)> {
        let (status, text, _) = self.request(url, form)?;
        Ok((status, text))
    }

    fn request(&mut self, url: &str, form: Option<String>) -> anyhow::Result<(u16, String, Option<String>)> {
        let config = ureq::Agent::config_builder().http_status_as_error(false).max_redirects(0);
        let agent: ureq::Agent = config.build().into();
        let host = url.split('/').nth(2).context("no host")?.to_owned();
        let cookies = self.0.iter().filter(|((of, _), _)| *of == host);
        let cookies: Vec<_> = cookies.map(|((_, name), value)| format!("{name}={value}")).collect();
        let request = Request::builder().uri(url).header(header::COOKIE, cookies.join("; "));
        let mut response = match form {
            Some(form) => {
                let form_type = "application/x-www-form-urlencoded";
                agent.run(request.method("POST").header(header::CONTENT_TYPE, form_type).body(form)?)?
            }
            None => agent.run(request.method("GET").body(())?)?,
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
