// SPDX-License-Identifier: Apache-2.0
#include "cluster/takeover/bolt_file.h"

#include <fcntl.h>
#include <openssl/evp.h>
#include <openssl/sha.h>
#include <sys/file.h>

#include <algorithm>
#include <cerrno>
#include <memory>
#include <utility>

#include "base/check.h"
#include "base/hash.h"
#include "env/posix_file_system.h"
#include "replica/types/identity.h"

namespace firn::cluster {

namespace {

constexpr std::uint64_t kSectorBytes = 512;  // Divides every page size.
constexpr std::size_t kDigestReadBytes = std::size_t{1} << 20;

Result<void> VerifySnapshotSum(const ReadableFile& file, std::uint64_t content_bytes) {
  const std::unique_ptr<EVP_MD_CTX, decltype(&EVP_MD_CTX_free)> sum(EVP_MD_CTX_new(),
                                                                    EVP_MD_CTX_free);
  EVP_DigestInit_ex(sum.get(), EVP_sha256(), nullptr);
  std::string part;
  for (std::uint64_t offset = 0; offset < content_bytes; offset += part.size()) {
    part.resize(std::min<std::uint64_t>(kDigestReadBytes, content_bytes - offset));
    FIRN_TRY_ASSIGN(const std::size_t count, file.Read(offset, part));
    EVP_DigestUpdate(sum.get(), part.data(), count);
  }
  std::string computed(SHA256_DIGEST_LENGTH, '\0');
  std::string stored = computed;
  EVP_DigestFinal_ex(sum.get(), reinterpret_cast<unsigned char*>(computed.data()), nullptr);
  FIRN_TRY(file.Read(content_bytes, stored));
  if (computed != stored) {
    return Error{ErrorCode::kCorruption, "its SHA-256 sum does not match"};
  }
  return {};
}

}  // namespace

std::uint64_t FromBigEndian(std::string_view bytes) {
  std::uint64_t value = 0;
  for (const char byte : bytes.substr(0, sizeof value)) {
    value = value << 8 | static_cast<std::uint8_t>(byte);
  }
  return value;
}

Result<BoltFile> BoltFile::Open(const std::string& path) {
  FIRN_TRY_ASSIGN(posix::Descriptor lock, posix::OpenDescriptor("open", path, O_RDONLY));
  if (::flock(lock.get(), LOCK_SH | LOCK_NB) != 0 && errno == EWOULDBLOCK) {
    return Error{ErrorCode::kBusy, path + ": in use by a running etcd"};
  }
  FIRN_TRY_ASSIGN(const std::shared_ptr<const ReadableFile> file,
                  PosixFileSystem()->OpenReadable(path));
  FIRN_TRY_ASSIGN(etcd::BoltReader reader, etcd::BoltReader::Open(file));
  FIRN_TRY_ASSIGN(const std::uint64_t size, file->Size());
  const bool has_checksum = size % kSectorBytes == SHA256_DIGEST_LENGTH;
  if (has_checksum) {
    FIRN_TRY(VerifySnapshotSum(*file, size - SHA256_DIGEST_LENGTH));
  } else if (size % kSectorBytes != 0) {
    return Error{ErrorCode::kCorruption, "the file is truncated"};
  }
  return BoltFile{std::move(lock), std::move(reader), has_checksum};
}

Result<std::optional<std::string>> BoltFile::Get(std::string_view bucket,
                                                 std::string_view key) const {
  std::optional<std::string> found;
  FIRN_TRY(reader.VisitBucket(bucket, [&](std::string_view name, std::string_view value) {
    if (name == key) {
      found = value;
    }
    return Result<void>();
  }));
  return found;
}

Result<std::uint64_t> BoltFile::CompactedRevision() const {
  FIRN_TRY_ASSIGN(const auto finished, Get("meta", "finishedCompactRev"));
  FIRN_TRY_ASSIGN(const auto scheduled, Get("meta", "scheduledCompactRev"));
  return std::max(FromBigEndian(finished.value_or("")), FromBigEndian(scheduled.value_or("")));
}

// A compaction may have removed the last change, if that was a delete.
Result<std::uint64_t> BoltFile::Revision() const {
  FIRN_TRY_ASSIGN(std::uint64_t revision, CompactedRevision());
  FIRN_TRY(reader.VisitLast("key", [&](std::string_view key, std::string_view) {
    revision = std::max(revision, FromBigEndian(key));
    return Result<void>();
  }));
  return std::max<std::uint64_t>(revision, 1);
}

// Restored databases can have the same transaction id, so the content counts too.
Result<std::string> BoltFile::Fingerprint() const {
  std::uint64_t sum = reader.transaction();
  const auto mix = [&sum](std::string_view key, std::string_view value) {
    sum = Mix64(Mix64(sum, Hash64(key)), Hash64(value));
    return Result<void>();
  };
  for (const char* bucket : {"meta", "auth", "members"}) {
    FIRN_TRY(reader.VisitBucket(bucket, mix));
  }
  FIRN_TRY(reader.VisitLast("key", mix));
  return FormatId(sum);
}

}  // namespace firn::cluster
