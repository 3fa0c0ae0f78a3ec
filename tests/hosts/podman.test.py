#!/usr/bin/env python3
# build: plain
"""The guides for containers work with Podman, and with Docker Compose at its socket."""
# timeout: 1800
import container_recipes as recipes

recipes.play("podman", [*recipes.RECIPES, recipes.podman_builds_the_same_image])
