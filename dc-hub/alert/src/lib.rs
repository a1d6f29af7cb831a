//! Who is told about a problem, when, in what words, and by which channel.
