// SPDX-License-Identifier: Apache-2.0
//
// A backup under way (replica/backup.h): one part of it is in memory, and the next is read
// when the caller has taken it. However slow the caller is, the node goes on: what the backup still
// needs stands on the disk.
#pragma once

#include <memory>

#include "firn/v1/storage.pb.h"
#include "replica/backup.h"
#include "server/services/stream_call.h"

namespace firn::server {

class BackupCall final : public StreamCall {
 public:
  using StreamCall::StreamCall;

 private:
  google::protobuf::Message& request() override { return request_; }
  void Begin() override;
  void GoOn() override;
  void Accept();
  void ReadPart();

  CommandStatus status_ = CommandStatus::kStopped;
  std::unique_ptr<BackupSource> source_;
  v1::BackupRequest request_;
  v1::BackupResponse response_;
};

}  // namespace firn::server
