//! The compiler notices when an embedded file of the web interface changes, but not when one is added.

fn main() {
    println!("cargo::rerun-if-changed=ui/dist");
}
