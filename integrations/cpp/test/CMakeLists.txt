# The tests' programs, built against the installed package as a user's would be.
cmake_minimum_required(VERSION 3.13)
project(quorumshift-test LANGUAGES CXX)
find_package(Threads REQUIRED)
find_package(quorumshift REQUIRED)

add_executable(store-driver
  main.cc commands.cc database_commands.cc failing_sync.cc own_node.cc segment_log.cc)
target_compile_options(store-driver PRIVATE -Wall -Wextra -Wpedantic -Werror)
target_link_libraries(store-driver quorumshift::quorumshift Threads::Threads)

# The program of docs/integrate/cpp-client.md.
add_executable(example ${EXAMPLE})
target_link_libraries(example quorumshift::quorumshift)
