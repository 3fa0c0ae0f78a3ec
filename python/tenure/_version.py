"""The release. A test compares it with the headers."""
__version__ = "0.10.0"
