#!/bin/sh
# The built objects keep the rules of the house. `make lint` checks the rules for sources.
# build: plain
# needs: bin/tenure-sim
exec python3 "$TN_SOURCE_DIR/tools/tidy.py" --root "$TN_SOURCE_DIR" --build "$TN_BUILD_DIR" \
    --only purity --only call_direction
