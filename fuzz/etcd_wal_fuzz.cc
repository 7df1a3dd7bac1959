// SPDX-License-Identifier: Apache-2.0
//
// A WAL of etcd must be rejected, or yield writes in order. Membership changes may hold anything.
#include <cstddef>
#include <cstdint>
#include <string>

#include "base/check.h"
#include "cluster/takeover/etcd_members.h"
#include "cluster/takeover/etcd_wal.h"
#include "env/testing/memory_file_system.h"

extern "C" int LLVMFuzzerTestOneInput(const std::uint8_t* data, std::size_t size) {
  const std::string bytes(reinterpret_cast<const char*>(data), size);
  const std::string path = "/wal/0000000000000000-0000000000000000.wal";
  firn::cluster::EtcdMembers members;
  members.Apply(bytes);  // Without a checksum in the way.
  firn::MemoryFileSystem files;
  FIRN_CHECK(files.CreateDirectory("/wal") && files.CreateAppendable(path));
  files.SetContent(path, bytes);
  const auto wal = firn::cluster::ReadEtcdWal(files, "/wal", 0);
  if (!wal) {
    return 0;
  }
  std::uint64_t index = 0;
  for (const firn::cluster::EtcdWrite& write : wal->writes) {
    FIRN_CHECK(write.index > index && write.index <= wal->last);
    index = write.index;
    members.Apply(write.member_change);
  }
  return 0;
}
