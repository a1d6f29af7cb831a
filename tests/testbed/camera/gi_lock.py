"""Makes it safe for several threads to use a class of GStreamer for the first time.

PyGObject 3.42 makes each class when it is first used, without a lock. If a second thread finishes the same class
meanwhile, the first takes its own for a subclass, gives it no methods, and puts it in place of the good one.

Run as a program, this file forces that order of events. With --unlocked it fails.
"""

import sys
import threading

import gi
import gi.module
import gi.types


def install() -> None:
    """Call it before any thread starts. A class that exists already is found without the lock."""
    make = gi.module.IntrospectionModule.__getattr__
    # Making a class makes its parents.
    lock = threading.RLock()

    def make_once(module: gi.module.IntrospectionModule, name: str) -> object:
        with lock:
            return vars(module)[name] if name in vars(module) else make(module, name)

    gi.module.IntrospectionModule.__getattr__ = make_once


def survives_a_race() -> bool:
    gi.require_version("Gst", "1.0")
    gst = gi.module.get_introspection_module("Gst")
    rival = threading.Thread(target=lambda: gst.Segment)
    set_up = gi.types.StructMeta.__init__

    def overtaken(*arguments: object) -> None:
        if rival.ident is None:
            rival.start()
            rival.join(0.3)
        set_up(*arguments)

    gi.types.StructMeta.__init__ = overtaken
    segment = gst.Segment
    rival.join()
    return hasattr(segment, "to_running_time") and gst.Segment is segment


if __name__ == "__main__":
    if "--unlocked" not in sys.argv:
        install()
    sys.exit(0 if survives_a_race() else "Segment has lost its methods")
