// SPDX-License-Identifier: Apache-2.0
#include "cluster/takeover/etcd_wal.h"

#include <google/protobuf/unknown_field_set.h>

#include <algorithm>
#include <optional>
#include <string_view>
#include <utility>

#include "base/check.h"
#include "base/coding.h"
#include "base/crc.h"
#include "base/text/hex.h"
#include "etcd/wal.pb.h"

namespace firn::cluster {

namespace {

constexpr std::size_t kFrameHeadBytes = 8;
constexpr int kFrameSizeBits = 56;
constexpr std::uint64_t kFrameIsPadded = std::uint64_t{1} << 63;
constexpr std::size_t kNameDigits = 16;
constexpr std::size_t kZeroScanBytes = std::size_t{1} << 20;
constexpr const char* kMalformed = "is malformed";

// A zeroed sector must not pass for the end of the log.
Result<bool> IsZeroFrom(const ReadableFile& file, std::uint64_t offset) {
  std::string part(kZeroScanBytes, '\0');
  for (;;) {
    FIRN_TRY_ASSIGN(offset, file.NextData(offset));
    FIRN_TRY_ASSIGN(const std::size_t count, file.Read(offset, part));
    if (count == 0 || part.find_first_not_of('\0') != std::string::npos) {
      return count == 0;
    }
    offset += count;
  }
}

// Returns nothing for an entry that leaves the data and the members alone.
std::optional<EtcdWrite> WriteOf(const etcd_wal::Entry& entry) {
  using enum EtcdWrite::Kind;
  if (entry.type() == etcd_wal::Entry::MEMBER_CHANGE) {
    return EtcdWrite{.index = entry.index(), .kind = kMemberChange, .member_change = entry.data()};
  }
  etcd_wal::Request request;
  if (entry.type() != etcd_wal::Entry::REQUEST || !request.ParseFromString(entry.data())) {
    return EtcdWrite{entry.index(), kData};
  }
  if (!request.v2_method().empty()) {  // Users' keys are below /1, the members' below /0.
    const bool writes =
        request.v2_method() != "QGET" && request.v2_path_or_range().starts_with("/1");
    return writes ? std::optional(EtcdWrite{entry.index(), kV2Data}) : std::nullopt;
  }
  if (!etcd_wal::Request::GetReflection()->GetUnknownFields(request).empty()) {
    return EtcdWrite{entry.index(), kData};
  }
  if (request.has_grant()) {
    return EtcdWrite{entry.index(), kGrant, static_cast<std::uint64_t>(request.grant().lease())};
  }
  if (request.has_revoke()) {
    return EtcdWrite{entry.index(), kRevoke, static_cast<std::uint64_t>(request.revoke().lease())};
  }
  return std::nullopt;
}

class EtcdWalReader {
 public:
  explicit EtcdWalReader(std::uint64_t after) : after_(after) {}

  Result<void> ReadFile(FileSystem& files, const EtcdFileName& name);
  EtcdWal& wal() { return wal_; }

 private:
  // These return what is wrong with the record, or null.
  const char* TakeRecord(const etcd_wal::Record& record);
  const char* TakeEntry(const etcd_wal::Entry& entry);

  const std::uint64_t after_;
  EtcdWal wal_;
  std::optional<std::uint32_t> checksum_;
};

Result<void> EtcdWalReader::ReadFile(FileSystem& files, const EtcdFileName& name) {
  FIRN_TRY_ASSIGN(const auto file, files.OpenReadable(name.path));
  FIRN_TRY_ASSIGN(const std::uint64_t file_bytes, file->Size());
  if (!checksum_ && name.sequence > 0) {
    wal_.last = std::max<std::uint64_t>(name.index, 1) - 1;
    wal_.has_requests = true;
  }
  std::string bytes;
  etcd_wal::Record record;
  for (std::uint64_t offset = 0; offset < file_bytes || offset == 0;) {
    const auto damaged = [&](const char* how) {
      return Error{ErrorCode::kCorruption,
                   name.path + ": the record at offset " + std::to_string(offset) + " " + how};
    };
    bytes.assign(kFrameHeadBytes, '\0');
    FIRN_TRY(file->Read(offset, bytes));
    const auto head = LoadLittle<std::uint64_t>(bytes.data());
    if (head == 0) {
      FIRN_TRY_ASSIGN(const bool is_end, IsZeroFrom(*file, offset));
      return is_end && offset > 0 ? Result<void>() : damaged("is missing");
    }
    const std::uint64_t size = head & ((std::uint64_t{1} << kFrameSizeBits) - 1);
    const std::uint64_t padding = head >> kFrameSizeBits & 7;
    if (padding != 0 && (head & kFrameIsPadded) == 0) {
      return damaged(kMalformed);
    }
    const std::uint64_t end = offset + kFrameHeadBytes + size + padding;
    if (end > file_bytes) {
      return damaged("is truncated");
    }
    bytes.resize(size);
    FIRN_TRY(file->Read(offset + kFrameHeadBytes, bytes));
    if (const char* fault = record.ParseFromString(bytes) ? TakeRecord(record) : kMalformed) {
      return damaged(fault);
    }
    offset = end;
  }
  return {};
}

const char* EtcdWalReader::TakeRecord(const etcd_wal::Record& record) {
  using etcd_wal::Record;
  if (!Record::GetReflection()->GetUnknownFields(record).empty()) {
    return kMalformed;
  }
  // Each file begins with the checksum of those before it.
  const std::uint32_t expected = record.type() == Record::CHECKSUM
                                     ? checksum_.value_or(record.checksum())
                                     : Crc32c(record.data(), checksum_.value_or(0));
  if (record.checksum() != expected) {
    return "does not match its checksum";
  }
  checksum_ = expected;
  if (etcd_wal::Entry entry; record.type() == Record::ENTRY) {
    return entry.ParseFromString(record.data()) ? TakeEntry(entry) : kMalformed;
  }
  if (etcd_wal::Metadata metadata;
      record.type() == Record::METADATA && metadata.ParseFromString(record.data())) {
    if (wal_.member != 0 && wal_.member != metadata.member()) {  // No checksum covers the type.
      return "names another member";
    }
    wal_.member = metadata.member();
    wal_.cluster = metadata.cluster();
  } else if (etcd_wal::HardState state;
             record.type() == Record::HARD_STATE && state.ParseFromString(record.data())) {
    wal_.commit = state.commit();
  } else if (etcd_wal::SnapshotMark mark;
             record.type() == Record::SNAPSHOT && mark.ParseFromString(record.data())) {
    if (mark.index() > std::max(wal_.last, after_)) {  // The leader's, in place of any writes.
      wal_.writes.push_back({mark.index(), EtcdWrite::Kind::kSnapshot});
    }
    wal_.last = std::max(wal_.last, mark.index());
  } else if (record.type() != Record::CHECKSUM) {
    return kMalformed;
  }
  return nullptr;
}

// An entry replaces the one at its index and all later ones.
const char* EtcdWalReader::TakeEntry(const etcd_wal::Entry& entry) {
  if (entry.index() > std::max(wal_.last, after_) + 1) {
    return "follows a gap in the log";
  }
  while (!wal_.writes.empty() && wal_.writes.back().index >= entry.index()) {
    wal_.writes.pop_back();
  }
  wal_.last = entry.index();
  wal_.has_requests = wal_.has_requests || entry.type() == etcd_wal::Entry::REQUEST;
  if (entry.index() > after_) {
    if (std::optional<EtcdWrite> write = WriteOf(entry)) {
      wal_.writes.push_back(*std::move(write));
    }
  }
  return nullptr;
}

}  // namespace

Result<std::vector<EtcdFileName>> ListEtcdFiles(FileSystem& files, const std::string& directory,
                                                const std::string& suffix) {
  std::vector<EtcdFileName> found;
  const Result<std::vector<std::string>> names = files.List(directory);
  if (!names) {
    if (names.error().code != ErrorCode::kNotFound) {
      return names.error();
    }
    return found;
  }
  for (const std::string_view name : *names) {
    if (name.size() == 2 * kNameDigits + 1 + suffix.size() && name.ends_with(suffix)) {
      const auto sequence = text::ParseHexNumber(name.substr(0, kNameDigits));
      const auto index = text::ParseHexNumber(name.substr(kNameDigits + 1, kNameDigits));
      if (sequence && index) {
        found.push_back({*sequence, *index, JoinPath(directory, name)});
      }
    }
  }
  return found;
}

Result<EtcdWal> ReadEtcdWal(FileSystem& files, const std::string& directory, std::uint64_t after) {
  FIRN_TRY_ASSIGN(const auto names, ListEtcdFiles(files, directory, ".wal"));
  if (names.empty()) {
    return Error{ErrorCode::kNotFound, directory + " has no WAL files"};
  }
  std::size_t first = names.size() - 1;
  while (first > 0 && names[first].index > after) {
    --first;
  }
  if (names[first].index > after + 1) {
    return Error{ErrorCode::kCorruption, names[first].path + ": the file before it is missing"};
  }
  EtcdWalReader reader(after);
  for (std::size_t i = first; i < names.size(); ++i) {  // The checksums reveal a missing file.
    FIRN_TRY(reader.ReadFile(files, names[i]));
  }
  if (reader.wal().member == 0) {
    return Error{ErrorCode::kCorruption, names[first].path + ": it names no member"};
  }
  if (reader.wal().commit > std::max(reader.wal().last, after)) {
    return Error{ErrorCode::kCorruption, names.back().path + ": a committed entry is missing"};
  }
  return std::move(reader.wal());
}

}  // namespace firn::cluster
