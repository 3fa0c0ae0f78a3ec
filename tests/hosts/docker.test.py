#!/usr/bin/env python3
# build: plain
"""The guides for containers work with Docker."""
# timeout: 1800
import container_recipes as recipes

recipes.play("docker", recipes.RECIPES)
