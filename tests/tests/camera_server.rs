//! The simulated cameras themselves.

use std::process::Command;

use testbed::rig::programs;

#[test]
fn two_threads_can_be_the_first_to_use_a_class_of_gstreamer() -> anyhow::Result<()> {
    let command = programs::python("tests/testbed/camera/gi_lock.py")?;
    let output = Command::new(&command[0]).args(&command[1..]).output()?;
    assert!(output.status.success(), "{}", String::from_utf8_lossy(&output.stderr));
    Ok(())
}
