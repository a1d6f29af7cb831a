//! Converts retina's codec parameters to MP4 tracks.

use media::{VideoCodec, VideoTrack};
use retina::codec::VideoParameters;

pub(super) fn video(codec: VideoCodec, parameters: &VideoParameters) -> Result<VideoTrack, String> {
    let mut entry = parameters.mp4_sample_entry();
    // Browsers take the shape of pixels from the container alone.
    let shape = parameters
        .pixel_aspect_ratio()
        .and_then(|(wide, high)| u16::try_from(wide).ok().zip(u16::try_from(high).ok()));
    if let Some(shape) = shape.filter(|(wide, high)| wide != high && *wide.min(high) > 0) {
        entry = entry.with_aspect_ratio(shape);
    }
    let sample_entry = entry.build().map_err(|error| error.to_string())?.into();
    let side = |pixels: u32| u16::try_from(pixels).map_err(|_| format!("{pixels} pixels are too many"));
    let (width, height) = parameters.pixel_dimensions();
    if codec == VideoCodec::Mjpeg && (width == 0 || height == 0) {
        return Err(
            "its JPEGs have more than 2040 pixels on a side; choose H.264 or a smaller size".to_owned()
        );
    }
    Ok(VideoTrack {
        codec,
        sample_entry,
        rfc6381: parameters.rfc6381_codec().to_owned(),
        width: side(width)?,
        height: side(height)?,
    })
}
