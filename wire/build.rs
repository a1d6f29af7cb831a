//! Compiles the protobuf schema with a compiler written in Rust, so that no `protoc` is needed.
fn main() -> Result<(), Box<dyn std::error::Error>> {
    println!("cargo:rerun-if-changed=proto");
    let schema = protox::compile(["proto/holdfast.proto", "proto/gateway.proto"], ["proto"])?;
    let mut config = prost_build::Config::new();
    // A password is never printed: `wire::proto::LogIn` says itself how it shows.
    // Most heartbeats lack it, and a hub decodes thousands.
    config.boxed(".holdfast.v1.StreamBeat.findings");
    // Hardly any entry or fragment has it.
    config.boxed(".holdfast.v1.Segment.other_device").boxed(".holdfast.v1.FragmentBox.other_device");
    config.bytes(["."]).btree_map(["."]).skip_debug([".holdfast.v1.LogIn"]).compile_fds(schema)?;
    Ok(())
}
