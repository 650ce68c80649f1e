# braft on Quorumshift's storage host. It needs what integrations/cpp needs, and braft with brpc:
#
#   cmake -S integrations/braft -B build -DBRAFT_ROOT=/opt/braft && cmake --build build
#
# BRAFT_ROOT is where both are installed: it has include/braft, include/brpc, and their libraries.
# A service that is built by CMake adds this directory, and links quorumshift::braft. Others compile
# src/*.cc of both directories themselves.
#
# With -DQUORUMSHIFT_ROCKSDB=ON the service opens rocksdb storage itself. Without CMake, define that
# macro, add ../cpp/src/rocksdb/*.cc, and link RocksDB and liblz4.
cmake_minimum_required(VERSION 3.13)
project(quorumshift_braft LANGUAGES CXX)

if(NOT CMAKE_BUILD_TYPE AND NOT CMAKE_CONFIGURATION_TYPES)
  set(CMAKE_BUILD_TYPE RelWithDebInfo)
endif()
if(NOT TARGET quorumshift::quorumshift)
  add_subdirectory(${CMAKE_CURRENT_SOURCE_DIR}/../cpp cpp)
endif()

# A new cache entry would replace the variable of the project that includes this one.
if(NOT DEFINED BRAFT_ROOT)
  set(BRAFT_ROOT "" CACHE PATH "Where braft and brpc are installed")
endif()
find_package(OpenSSL REQUIRED)
find_package(Protobuf REQUIRED)
find_package(Threads REQUIRED)
find_package(ZLIB REQUIRED)
find_path(BRAFT_INCLUDE_DIR braft/storage.h HINTS ${BRAFT_ROOT}/include)
find_library(BRAFT_LIBRARY braft HINTS ${BRAFT_ROOT}/lib)
find_library(BRPC_LIBRARY brpc HINTS ${BRAFT_ROOT}/lib)
find_library(GFLAGS_LIBRARY gflags HINTS ${BRAFT_ROOT}/lib)
find_library(LEVELDB_LIBRARY leveldb HINTS ${BRAFT_ROOT}/lib)
foreach(found BRAFT_INCLUDE_DIR BRAFT_LIBRARY BRPC_LIBRARY GFLAGS_LIBRARY LEVELDB_LIBRARY)
  if(NOT ${found})
    message(FATAL_ERROR "${found} was not found: give it, or the prefix of braft and brpc by -DBRAFT_ROOT=<directory>")
  endif()
endforeach()

add_library(quorumshift_braft
  src/braft.cc
  src/change_gate.cc
  src/durable.cc
  src/existing_data.cc
  src/failure.cc
  src/log_storage.cc
  src/meta_storage.cc
  src/removal.cc
  src/replica.cc
  src/replica_handover.cc
  src/replica_uri.cc
  src/snapshot_cache.cc
  src/snapshot_files.cc
  src/snapshot_storage.cc
  src/store_log.cc
  src/store_meta.cc
  src/waiting.cc)
add_library(quorumshift::braft ALIAS quorumshift_braft)
target_compile_features(quorumshift_braft PUBLIC cxx_std_14)
set_target_properties(quorumshift_braft PROPERTIES POSITION_INDEPENDENT_CODE ON)
target_include_directories(quorumshift_braft PUBLIC include PRIVATE src)
target_include_directories(quorumshift_braft SYSTEM PUBLIC ${BRAFT_INCLUDE_DIR})
target_link_libraries(quorumshift_braft PUBLIC
  quorumshift::quorumshift ${BRAFT_LIBRARY} ${BRPC_LIBRARY} ${GFLAGS_LIBRARY} ${LEVELDB_LIBRARY}
  protobuf::libprotobuf OpenSSL::SSL OpenSSL::Crypto ZLIB::ZLIB Threads::Threads ${CMAKE_DL_LIBS})
if(QUORUMSHIFT_WERROR)
  target_compile_options(quorumshift_braft PRIVATE -Wall -Wextra -Werror)
endif()
