#!/bin/sh
# Builds the C++ client as its users do (configure, build, install, find_package), and the tests'
# programs with it, into a directory that is complete once it has the file "built".
#   build-programs.sh DIRECTORY EXAMPLE_SOURCE [COMPILER_FLAGS]
set -e
directory=$1 example=$2 flags=$3
[ -e "$directory/built" ] && exit
# An interrupted build may be from another checkout, and CMake refuses to continue such a build.
rm -rf "$directory/library" "$directory/installed" "$directory/programs"
built() {
  cmake -S "$1" -B "$directory/$2" -DCMAKE_BUILD_TYPE=None -DCMAKE_CXX_FLAGS="$flags" \
    -DCMAKE_CXX_STANDARD=14 -DCMAKE_INSTALL_PREFIX="$directory/installed" \
    -DCMAKE_PREFIX_PATH="$directory/installed" -DQUORUMSHIFT_WERROR=ON -DEXAMPLE="$example" \
    -DQUORUMSHIFT_ROCKSDB=ON --no-warn-unused-cli
  cmake --build "$directory/$2" --parallel 2
}
built integrations/cpp library
cmake --install "$directory/library"
built integrations/cpp/test programs
rm -rf "$directory/library"
touch "$directory/built"
