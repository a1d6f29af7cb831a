//! The built-in module: finds movement, and a camera that is covered, turned away or frozen.
