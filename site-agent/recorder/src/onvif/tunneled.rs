//! Lets the blocking HTTP client use a tunnel instead of a socket.

use std::{fmt, io};

use futures::FutureExt;
use tokio::io::{AsyncReadExt, AsyncWriteExt};
use tokio::runtime::Handle;
use ureq::unversioned::resolver::DefaultResolver;
use ureq::unversioned::transport::{
    Buffers, ConnectionDetails, Connector, LazyBuffers, NextTimeout, Transport,
};
use ureq::{Agent, Error};
use wire::proto::TunnelKind;

use super::junk::SkipJunk;
use crate::source::access::tunnel::{ByteStream, CameraEndpoint};

/// All its requests go to `endpoint`, whatever their URL. Only for threads that may block and have entered the runtime.
pub(super) fn agent(config: ureq::config::Config, endpoint: CameraEndpoint, kind: TunnelKind) -> Agent {
    Agent::with_parts(config, TunnelConnector { endpoint, kind }.chain(SkipJunk), DefaultResolver::default())
}

#[derive(Debug)]
struct TunnelConnector {
    endpoint: CameraEndpoint,
    kind: TunnelKind,
}

impl Connector for TunnelConnector {
    type Out = TunnelTransport;

    fn connect(&self, details: &ConnectionDetails, _: Option<()>) -> Result<Option<Self::Out>, Error> {
        let stream = block_on(details.timeout, self.endpoint.connect(self.kind))?;
        let buffers =
            LazyBuffers::new(details.config.input_buffer_size(), details.config.output_buffer_size());
        Ok(Some(TunnelTransport { stream, buffers }))
    }
}

struct TunnelTransport {
    stream: Box<dyn ByteStream>,
    buffers: LazyBuffers,
}

impl Transport for TunnelTransport {
    fn buffers(&mut self) -> &mut dyn Buffers {
        &mut self.buffers
    }

    fn transmit_output(&mut self, amount: usize, timeout: NextTimeout) -> Result<(), Error> {
        block_on(timeout, self.stream.write_all(&self.buffers.output()[..amount]))
    }

    fn await_input(&mut self, timeout: NextTimeout) -> Result<bool, Error> {
        let amount = block_on(timeout, self.stream.read(self.buffers.input_append_buf()))?;
        self.buffers.input_appended(amount);
        Ok(amount > 0)
    }

    /// Between two requests, a usable connection has nothing to read.
    fn is_open(&mut self) -> bool {
        self.stream.read_u8().now_or_never().is_none()
    }
}

impl fmt::Debug for TunnelTransport {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.debug_struct("TunnelTransport").finish_non_exhaustive()
    }
}

fn block_on<T>(timeout: NextTimeout, operation: impl Future<Output = io::Result<T>>) -> Result<T, Error> {
    // An operation that is ready wins against a timeout, so an endless answer would never be cut off.
    if timeout.after.is_zero() {
        return Err(Error::Timeout(timeout.reason));
    }
    let outcome = Handle::current().block_on(tokio::time::timeout(*timeout.after, operation));
    Ok(outcome.map_err(|_| Error::Timeout(timeout.reason))??)
}
