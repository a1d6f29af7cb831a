//! TLS around a connection to a camera, with a pinned certificate.

use wire::camera_tls;

use super::super::error::RtspError;
use super::super::transcript::Transcript;
use crate::source::access::tunnel::ByteStream;
use crate::source::stream::Stream;

/// The certificate must be that of the configured stream, also after a redirect. Nothing is sent to any other.
pub(super) async fn secure(
    connection: Box<dyn ByteStream>,
    configured: &Stream,
    transcript: &Transcript,
) -> Result<Box<dyn ByteStream>, RtspError> {
    let (connection, shown) = camera_tls::handshake(connection).await.map_err(RtspError::Tls)?;
    let version = connection.get_ref().1.protocol_version().and_then(|version| version.as_str());
    transcript.note(format_args!("{}, certificate {shown}", version.unwrap_or("TLS")));
    let is_pinned = match (configured.memory(), configured.facts().certificate) {
        (Some(memory), _) => memory.accepts(&configured.id, &configured.url, shown),
        (None, Some(pinned)) => pinned == shown,
        (None, None) => {
            return Err(RtspError::Faulty(
                "has not shown its certificate to the site's recorder yet".to_owned(),
            ));
        }
    };
    if is_pinned { Ok(Box::new(connection)) } else { Err(RtspError::NewCertificate(shown)) }
}
