//! The web proxy of a machine that joins.

use std::path::Path;

use anyhow::{Context, Result, anyhow, ensure};
use service::config::{loader, proxy};
use wire::transport::Detour;

use crate::client::HubUrl;
use crate::install::Installer;

#[derive(clap::Args)]
pub struct ProxyOption {
    /// Web proxy to use if the hub can't be reached directly, as http://USER:PASSWORD@HOST:PORT, or none; the daemon keeps
    /// using it [default: the variable https_proxy]
    #[arg(long, value_name = "URL")]
    proxy: Option<String>,
}

impl ProxyOption {
    /// The way to `hub` through the proxy, if there is one. `setting` is what an existing configuration says. Without that, the
    /// proxy is added to the machine's files, because a service doesn't get the variables of the shell that joined.
    pub fn choose(
        &self,
        (config, setting): (&Path, Option<&str>),
        hub: &HubUrl,
        installer: &mut Installer,
    ) -> Result<Option<Detour>> {
        let shown = config.display();
        ensure!(
            self.proxy.is_none() || setting.is_none(),
            "{shown} names a proxy and is kept: change it there"
        );
        let chosen = match (self.proxy.as_deref(), setting) {
            (Some(text), _) => proxy::stated(text).map_err(|error| anyhow!("--proxy {error}"))?,
            (None, Some(text)) => {
                proxy::stated(text).map_err(|error| anyhow!("the proxy in {shown} {error}"))?
            }
            (None, None) => {
                let env: Vec<_> = loader::environment().collect();
                proxy::implied(config, &env).tell(|note| eprintln!("note: {note}"))
            }
        };
        let detour = chosen.as_ref().and_then(|proxy| proxy.detour(hub.host(), hub.port()));
        if self.proxy.is_some() || (setting.is_none() && detour.is_some()) {
            let (file, url) = (proxy::joined_file(config), chosen.as_ref().map(|proxy| proxy.url()));
            let name = file.file_name().context("the configuration needs a file name")?;
            installer.add(name, &format!("{}\n", url.as_ref().map_or("none", |url| url.reveal())))?;
            if let Some(url) = url {
                let file = file.display();
                eprintln!(
                    "The proxy {url} is used if the hub can't be reached directly. Joining saves it in {file}."
                );
            }
        }
        Ok(detour)
    }
}
