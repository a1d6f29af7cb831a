//! Reads the load, the memory and the temperature of this machine from the kernel.

use std::fs;
use std::path::Path;
use std::time::Duration;

use api::support::MachineReadings;

/// A sensor that is broken or unconnected reports figures outside this range, in degrees Celsius.
const PLAUSIBLE_TEMPERATURES: std::ops::Range<f64> = -40.0..125.0;

pub(super) fn read() -> MachineReadings {
    let text = |file: &str| fs::read_to_string(file).unwrap_or_default();
    let memory = text("/proc/meminfo");
    MachineReadings {
        booted_us: wire::clock::wall() - Duration::from_micros(wire::clock::boot_us()),
        cores: std::thread::available_parallelism().ok().and_then(|cores| cores.get().try_into().ok()),
        load: text("/proc/loadavg").split(' ').nth(1).and_then(|load| load.parse().ok()),
        memory_bytes: bytes_of(&memory, "MemTotal:"),
        available_memory_bytes: bytes_of(&memory, "MemAvailable:"),
        agent_memory_bytes: bytes_of(&text("/proc/self/status"), "VmRSS:"),
        temperature_c: hottest(Path::new("/sys/class")),
    }
}

/// Returns the size in a line such as `MemTotal:  4000 kB`.
fn bytes_of(text: &str, label: &str) -> Option<u64> {
    let value = text.lines().find_map(|line| line.strip_prefix(label))?;
    value.split_whitespace().next()?.parse::<u64>().ok()?.checked_mul(1024)
}

/// PCs have their sensors in `hwmon`, and many small boards only in `thermal`.
fn hottest(classes: &Path) -> Option<f64> {
    let entries = |folder: &Path| fs::read_dir(folder).into_iter().flatten().flatten();
    let devices = ["hwmon", "thermal"].into_iter().flat_map(|class| entries(&classes.join(class)));
    let sensors = devices.flat_map(|device| entries(&device.path())).filter(|file| {
        let name = file.file_name().to_string_lossy().into_owned();
        name == "temp" || name.starts_with("temp") && name.ends_with("_input")
    });
    let thousandths =
        sensors.filter_map(|file| fs::read_to_string(file.path()).ok()?.trim().parse::<f64>().ok());
    thousandths
        .map(|value| value / 1000.0)
        .filter(|value| PLAUSIBLE_TEMPERATURES.contains(value))
        .reduce(f64::max)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn the_hottest_plausible_sensor_counts_and_limits_are_no_readings() {
        let dir = tempfile::tempdir().unwrap();
        assert_eq!(hottest(dir.path()), None);
        for (file, value) in [
            ("hwmon/hwmon0/temp1_input", "48000\n"),
            ("hwmon/hwmon0/temp1_crit", "100000\n"),
            ("hwmon/hwmon1/temp3_input", "127000\n"),
            ("thermal/thermal_zone0/temp", "61500\n"),
        ] {
            let file = dir.path().join(file);
            fs::create_dir_all(file.parent().unwrap()).unwrap();
            fs::write(file, value).unwrap();
        }
        assert_eq!(hottest(dir.path()), Some(61.5));
    }
}
