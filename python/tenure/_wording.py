"""The library's messages name the flags of the command `tenure`. A Python program has arguments."""
from __future__ import annotations

import re

# A phrase stands before each shorter one that it begins with. The flags of members stay.
_PHRASES = {
    "Give --durable to": "Use durable_lock() in",
    "use --durable": "use durable_lock()",
    "without --durable": "by lock()",
    "with --durable": "by durable_lock()",
    "outside of --shared or --limit": "outside of a lock with `shared` or `limit`",
    "--shared": "shared=True",
    "--limit ": "limit=",
    "a longer --ttl, or a smaller --margin": "a longer `ttl`",
    "a smaller --margin, or a table": "a table",
    "(--user NAME)": "(`user` and `password`)",
    "Give tenure the --cluster-key-file, or make a certificate": "Give `ca`, `certificate` and "
                                                                 "`key`. Make these files",
    "--user NAME": "the Client a `user` and a `password`",
    "the option user": "the Client a `user` and a `password`",
    ", or give --cluster-key-file": "",
    "--cert": "`certificate`",
    **{f"--{name}": f"`{name}`"
       for name in ("ca", "key", "endpoints", "timeout", "ttl", "label", "table")}}

# Names and keys stand in quotes, and stay as they are.
_PATTERN = re.compile('"[^"]*"|(?:' + "|".join(map(re.escape, _PHRASES)) + r")(?![a-z-])")


def _message(text: bytes) -> str:
    return _PATTERN.sub(lambda found: _PHRASES.get(found[0], found[0]),
                        text.decode(errors="replace"))
