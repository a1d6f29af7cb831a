//! Defaults of the daemons that the command line needs to know.
