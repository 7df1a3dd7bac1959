// SPDX-License-Identifier: Apache-2.0
//
// Makes the first node of a new cluster of a backup, while the bytes of the backup come. Every byte
// is checked before it is used, every table once it is written, and the store is opened before the
// directory becomes a node. Until then it is an unfinished_node.h.
//
// Values, revisions and sessions stay. Not thread-safe.
#pragma once

#include <memory>
#include <string>
#include <string_view>
#include <utility>

#include "firn/result.h"
#include "replica/backup/backup_format.h"
#include "replica/identity.h"
#include "replica/node_directory.h"
#include "replica/unfinished_node.h"

namespace firn {

class Restoration final : private BackupReader::Visitor {
 public:
  // The directory of the setup must not exist or be empty; nothing is left of it unless Finish
  // succeeds. Nothing is touched before the head of a backup has come.
  // `name` is the backup's in messages.
  Restoration(NodeSetup to, std::string name)
      : to_(std::move(to)), reader_(std::move(name), *this) {}
  Restoration(const Restoration&) = delete;
  Restoration& operator=(const Restoration&) = delete;

  // The next bytes. As BackupReader::Take; kAlreadyExists: the directory holds something; kIo,
  // kNoSpace. After an error it is over.
  Result<void> Take(std::string_view bytes) { return reader_.Take(bytes); }
  // There are no more. Who the new node is. kCorruption: the backup is cut, or its store is
  // damaged.
  Result<Identity> Finish();

  const BackupReader& reader() const { return reader_; }

 private:
  Result<void> OnHead(const BackupHead& head) override;
  Result<void> OnFile(const std::string& name, std::uint64_t size) override;
  Result<void> OnPart(std::string_view bytes) override;
  Result<void> OnFileEnd() override;
  // Opens it. The number of a node that never was.
  Result<NodeId> CheckStore() const;

  const NodeSetup to_;
  BackupReader reader_;
  std::unique_ptr<UnfinishedNode> made_;
  std::string name_;  // Of the file that is being written.
  std::unique_ptr<AppendableFile> file_;
};

}  // namespace firn
