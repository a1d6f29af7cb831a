//! Misbehaving servers that stand in for a camera.

use std::sync::{Arc, Mutex};

use tokio::io::{AsyncReadExt, AsyncWriteExt};
use tokio::net::TcpListener;
use url::Url;

pub(crate) struct FaultyServer {
    port: u16,
    seen: Arc<Mutex<(usize, String)>>,
    task: tokio::task::JoinHandle<()>,
}

/// Sends the same response to every request.
pub(crate) async fn answering(answer: &'static str) -> FaultyServer {
    FaultyServer::start(Some(answer), false).await
}

/// Responds once and disconnects.
pub(crate) async fn answering_once(answer: &'static str) -> FaultyServer {
    FaultyServer::start(Some(answer), true).await
}

/// Accepts connections and never responds.
pub(crate) async fn silent() -> FaultyServer {
    FaultyServer::start(None, false).await
}

impl FaultyServer {
    async fn start(answer: Option<&'static str>, once: bool) -> Self {
        let listener = TcpListener::bind("127.0.0.1:0").await.unwrap();
        let port = listener.local_addr().unwrap().port();
        let seen = Arc::<Mutex<(usize, String)>>::default();
        let recorded = seen.clone();
        let task = tokio::spawn(async move {
            let mut lines = tokio::task::JoinSet::new();
            while let Ok((mut line, _)) = listener.accept().await {
                recorded.lock().unwrap().0 += 1;
                let recorded = recorded.clone();
                lines.spawn(async move {
                    let mut bytes = [0; 4096];
                    while let Ok(read @ 1..) = line.read(&mut bytes).await {
                        recorded.lock().unwrap().1.push_str(&String::from_utf8_lossy(&bytes[..read]));
                        if let Some(answer) = answer {
                            let _ = line.write_all(answer.as_bytes()).await; // the client may be gone
                        }
                        if once {
                            break;
                        }
                    }
                });
            }
        });
        Self { port, seen, task }
    }

    /// The URL has a password in its query string.
    pub(crate) fn url(&self) -> Url {
        format!("rtsp://127.0.0.1:{}/main?pwd=secret", self.port).parse().unwrap()
    }

    pub(crate) fn connections(&self) -> usize {
        self.seen.lock().unwrap().0
    }

    pub(crate) fn seen(&self) -> String {
        self.seen.lock().unwrap().1.clone()
    }
}

impl Drop for FaultyServer {
    fn drop(&mut self) {
        self.task.abort();
    }
}
