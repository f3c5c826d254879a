"""The event loop, the sockets, the signals and the forks of the process."""
