# The programs of the tests and benchmarks, with the settings that docs/integrate/braft.md shows.
cmake_minimum_required(VERSION 3.13)
project(quorumshift_braft_test LANGUAGES CXX)

set(BRAFT_ROOT $ENV{BRAFT_ROOT})
set(QUORUMSHIFT_ROCKSDB ON)
add_subdirectory(../../../examples/braft example)

add_executable(counters counters.cc)
target_link_libraries(counters quorumshift::braft)
