#!/bin/sh
# Runs clang-format on the C sources with the given options. The version is pinned because releases format differently.
set -eu
cd "$(dirname "$0")/.."
for program in clang-format-19 clang-format; do
  case $("$program" --version 2>/dev/null) in
  *"version 19."*) exec find .ci node-agent test -name '*.[ch]' -exec "$program" "$@" {} + ;;
  esac
done
echo "clang-format 19 is not installed: apt-get install clang-format-19" >&2
exit 1
