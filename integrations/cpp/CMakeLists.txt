# The client of Quorumshift's storage host. It needs protobuf and libnghttp2.
#
#   cmake -S integrations/cpp -B build && cmake --build build && cmake --install build
#
#   find_package(quorumshift REQUIRED)
#   target_link_libraries(node quorumshift::quorumshift)
cmake_minimum_required(VERSION 3.13)
project(quorumshift VERSION 0.1.0 LANGUAGES CXX)

include(CMakePackageConfigHelpers)
include(GNUInstallDirs)
find_package(Protobuf REQUIRED)
find_package(PkgConfig REQUIRED)
pkg_check_modules(NGHTTP2 REQUIRED IMPORTED_TARGET libnghttp2>=1.40)

if(NOT CMAKE_BUILD_TYPE AND NOT CMAKE_CONFIGURATION_TYPES)
  set(CMAKE_BUILD_TYPE RelWithDebInfo)
endif()
option(QUORUMSHIFT_WERROR "Warnings are errors; for Quorumshift's own builds" OFF)
option(QUORUMSHIFT_ROCKSDB "Open rocksdb storage in this process; needs RocksDB and liblz4" OFF)
set(QUORUMSHIFT_PROTO_DIR ${CMAKE_CURRENT_SOURCE_DIR}/../../host/proto
    CACHE PATH "Where storage_host.proto is")

# Lite: no descriptors, so that a program may link another copy of the messages.
set(generated ${CMAKE_CURRENT_BINARY_DIR}/storage_host.pb)
add_custom_command(
  OUTPUT ${generated}.cc ${generated}.h
  COMMAND protobuf::protoc --cpp_out=lite:${CMAKE_CURRENT_BINARY_DIR}
          -I ${QUORUMSHIFT_PROTO_DIR} ${QUORUMSHIFT_PROTO_DIR}/storage_host.proto
  DEPENDS ${QUORUMSHIFT_PROTO_DIR}/storage_host.proto
  VERBATIM)

add_library(quorumshift
  src/answer.cc
  src/canonical.cc
  src/claim.cc
  src/entry_batch.cc
  src/entry_block.cc
  src/entry_cache.cc
  src/entry_reader.cc
  src/files.cc
  src/holder_file.cc
  src/host_client.cc
  src/host_watcher.cc
  src/http2_connection.cc
  src/http2_stream.cc
  src/log.cc
  src/notices.cc
  src/own_storage.cc
  src/path_lock.cc
  src/places.cc
  src/removal.cc
  src/replica_directory.cc
  src/replica_links.cc
  src/replica_locks.cc
  src/session.cc
  src/shared_stores.cc
  src/snapshot_source.cc
  src/snapshot_target.cc
  src/snapshot_tree.cc
  src/snapshots.cc
  src/status.cc
  src/store.cc
  src/term_search.cc
  src/term_table.cc
  src/tombstone.cc
  src/unix_socket.cc
  src/votes.cc
  src/wait_limit.cc
  src/without_rocksdb.cc
  src/write_connection.cc
  src/write_connections.cc
  ${generated}.cc)
add_library(quorumshift::quorumshift ALIAS quorumshift)
target_compile_features(quorumshift PUBLIC cxx_std_14)
set_target_properties(quorumshift PROPERTIES POSITION_INDEPENDENT_CODE ON VERSION ${PROJECT_VERSION})
target_include_directories(quorumshift
  PUBLIC $<BUILD_INTERFACE:${CMAKE_CURRENT_SOURCE_DIR}/include>
         $<INSTALL_INTERFACE:${CMAKE_INSTALL_INCLUDEDIR}>
  PRIVATE src)
target_include_directories(quorumshift SYSTEM PRIVATE ${CMAKE_CURRENT_BINARY_DIR})
target_link_libraries(quorumshift PRIVATE protobuf::libprotobuf PkgConfig::NGHTTP2 -pthread)
if(QUORUMSHIFT_ROCKSDB)
  # A service that has its own RocksDB sets the first two. The library may be a CMake target.
  find_path(ROCKSDB_INCLUDE_DIR rocksdb/c.h)
  find_library(ROCKSDB_LIBRARY rocksdb)
  find_path(LZ4_INCLUDE_DIR lz4.h)
  find_library(LZ4_LIBRARY lz4)
  foreach(found ROCKSDB_INCLUDE_DIR ROCKSDB_LIBRARY LZ4_INCLUDE_DIR LZ4_LIBRARY)
    if(NOT ${found})
      message(FATAL_ERROR "${found} was not found: set it, or install librocksdb-dev and liblz4-dev")
    endif()
  endforeach()
  target_sources(quorumshift PRIVATE
    src/rocksdb/background.cc
    src/rocksdb/chunks.cc
    src/rocksdb/crc32c.cc
    src/rocksdb/database.cc
    src/rocksdb/manifest.cc
    src/rocksdb/pool_watch.cc
    src/rocksdb/record_log.cc
    src/rocksdb/records.cc
    src/rocksdb/rocksdb_store.cc
    src/rocksdb/write_buffers.cc)
  target_compile_definitions(quorumshift PRIVATE QUORUMSHIFT_ROCKSDB)
  target_include_directories(quorumshift SYSTEM PRIVATE ${ROCKSDB_INCLUDE_DIR} ${LZ4_INCLUDE_DIR})
  target_link_libraries(quorumshift PRIVATE ${ROCKSDB_LIBRARY} ${LZ4_LIBRARY})
endif()
if(QUORUMSHIFT_WERROR)
  target_compile_options(quorumshift PRIVATE -Wall -Wextra -Wpedantic -Werror)
endif()

set(package ${CMAKE_INSTALL_LIBDIR}/cmake/quorumshift)
install(TARGETS quorumshift EXPORT quorumshift)
install(DIRECTORY include/ DESTINATION ${CMAKE_INSTALL_INCLUDEDIR})
install(EXPORT quorumshift NAMESPACE quorumshift:: DESTINATION ${package})
configure_package_config_file(cmake/quorumshift-config.cmake.in quorumshift-config.cmake
  INSTALL_DESTINATION ${package})
write_basic_package_version_file(quorumshift-config-version.cmake COMPATIBILITY SameMajorVersion)
install(FILES ${CMAKE_CURRENT_BINARY_DIR}/quorumshift-config.cmake
              ${CMAKE_CURRENT_BINARY_DIR}/quorumshift-config-version.cmake
        DESTINATION ${package})
