// SPDX-License-Identifier: Apache-2.0
#include <gtest/gtest.h>

#include <sstream>
#include <vector>

#include "base/coding.h"
#include "base/crc.h"
#include "golden/golden.h"
#include "replica/backup/backup_format.h"
#include "replica/backup/backup_reader.h"
#include "replica/backup/backup_writer.h"

namespace firn {
namespace {

using File = std::pair<std::string, std::string>;  // Name and content.

class Listener final : public BackupReader::Visitor {
 public:
  Result<void> OnHead(const BackupHead& came) override {
    EXPECT_TRUE(files.empty());
    head = came;
    return {};
  }
  Result<void> OnFile(const std::string& name, std::uint64_t size) override {
    files.emplace_back(name, "");
    size_ = size;
    return {};
  }
  Result<void> OnPart(std::string_view bytes) override {
    files.back().second += bytes;
    return {};
  }
  Result<void> OnFileEnd() override {
    EXPECT_EQ(files.back().second.size(), size_);
    ++ended;
    return {};
  }

  BackupHead head;
  std::vector<File> files;
  std::size_t ended = 0;

 private:
  std::uint64_t size_ = 0;
};

// Encodes a backup, splitting its files into parts of `part_bytes`.
std::vector<std::string> Pieces(const std::vector<File>& files, std::size_t part_bytes) {
  BackupHead head{.cluster = 77, .index = 9, .term = 2, .revision = 655359, .files = files.size()};
  for (const auto& [name, content] : files) {
    head.bytes += content.size();
  }
  BackupWriter writer;
  std::vector<std::string> pieces{writer.Head(head)};
  for (const auto& [name, content] : files) {
    pieces.push_back(writer.File(name, content.size()));
    for (std::size_t at = 0; at < content.size(); at += part_bytes) {
      pieces.push_back(writer.Part(std::string_view(content).substr(at, part_bytes)));
    }
  }
  pieces.push_back(writer.End());
  return pieces;
}

std::string Joined(const std::vector<std::string>& pieces) {
  std::string all;
  for (const std::string& piece : pieces) {
    all += piece;
  }
  return all;
}

const std::vector<File> kFiles = {
    {"EMPTY", ""}, {"L0_001.sst", std::string("a\0b\xff", 4)}, {"SUPER", std::string(300, 'x')}};

// Feeds the reader `portion` bytes at a time.
Result<void> Read(std::string_view backup, BackupReader& reader, std::size_t portion = 1 << 20) {
  for (std::size_t at = 0; at < backup.size(); at += portion) {
    if (Result<void> taken = reader.Take(backup.substr(at, portion)); !taken) {
      return taken;
    }
  }
  return reader.End();
}

Result<void> Check(std::string_view backup) {
  BackupReader::Visitor nobody;
  BackupReader reader("b", nobody);
  return Read(backup, reader);
}

TEST(Backup, RoundTripsWithAnyChunkSize) {
  const std::string backup = Joined(Pieces(kFiles, 100));
  for (const std::size_t portion : {1U, 7U, 64U, 65U, 1000U}) {
    Listener listener;
    BackupReader reader("b", listener);
    ASSERT_TRUE(Read(backup, reader, portion)) << portion;
    EXPECT_EQ(listener.files, kFiles);
    EXPECT_EQ(listener.ended, kFiles.size());
    EXPECT_EQ(listener.head, *reader.head());
    EXPECT_EQ(listener.head.revision, 655359u);
    EXPECT_EQ(reader.file_bytes(), 304u);
    EXPECT_EQ(reader.offset(), backup.size());
  }
}

TEST(Backup, DetectsTruncationAtAnyOffset) {
  const std::string backup = Joined(Pieces(kFiles, 100));
  for (std::size_t length = 0; length < backup.size(); ++length) {
    const Result<void> read = Check(backup.substr(0, length));
    ASSERT_FALSE(read) << length;
    EXPECT_EQ(read.error().code, ErrorCode::kCorruption) << length;
  }
  EXPECT_EQ(Check(backup.substr(0, 200)).error().context,
            "b is truncated after 200 bytes, with 4 of the 304 bytes of file data");
  EXPECT_EQ(Check("").error().context, "b is empty");
}

TEST(Backup, DetectsAnyFlippedByte) {
  const std::string backup = Joined(Pieces(kFiles, 100));
  for (std::size_t at = 0; at < backup.size(); ++at) {
    for (const char flip : {'\x01', '\x80', '\xff'}) {
      std::string damaged = backup;
      damaged[at] = static_cast<char>(damaged[at] ^ flip);
      EXPECT_FALSE(Check(damaged)) << at;
    }
  }
}

TEST(Backup, DetectsMissingDuplicateAndSwappedBlocks) {
  const std::vector<std::string> pieces = Pieces(kFiles, 100);
  for (std::size_t at = 0; at < pieces.size(); ++at) {
    std::vector<std::string> without = pieces;
    without.erase(without.begin() + static_cast<std::ptrdiff_t>(at));
    EXPECT_FALSE(Check(Joined(without))) << at;
    std::vector<std::string> twice = pieces;
    twice.insert(twice.begin() + static_cast<std::ptrdiff_t>(at), pieces[at]);
    EXPECT_FALSE(Check(Joined(twice))) << at;
    if (at > 0) {
      std::vector<std::string> exchanged = pieces;
      std::swap(exchanged[at - 1], exchanged[at]);
      EXPECT_FALSE(Check(Joined(exchanged))) << at;
    }
  }
}

TEST(Backup, RejectsUnsafeFileNames) {
  const std::string long_name(65, 'a');
  for (const std::string& name :
       {std::string(), std::string("."), std::string(".."), std::string("../x"), std::string("a/b"),
        std::string("/etc"), std::string("a\0b", 3), std::string(".hidden"), long_name}) {
    EXPECT_FALSE(Check(Joined(Pieces({{name, "x"}}, 100)))) << name;
  }
  EXPECT_FALSE(Check(Joined(Pieces({{"a", "x"}, {"a", "y"}}, 100)))) << "one name twice";
  EXPECT_TRUE(Check(Joined(Pieces({{"a", "x"}, {"b", "y"}}, 100))));
}

TEST(Backup, RejectsANewerVersionAndNamesBoth) {
  std::string backup = Joined(Pieces(kFiles, 100));
  StoreLittle(backup.data() + 8, std::uint32_t{3});
  StoreLittle(backup.data() + 12,
              Crc32c(std::string_view(backup).substr(16, 48), Crc32c(backup.substr(0, 12))));
  const Error error = Check(backup).error();
  EXPECT_EQ(error.code, ErrorCode::kUnsupported);
  EXPECT_EQ(error.context, "b is a backup of version 3; this program reads versions up to 2");
}

TEST(Backup, RecognizesOtherFileTypes) {
  EXPECT_EQ(Check("key\tvalue\n").error().context, "b is not a Firn backup");
  EXPECT_EQ(Check("no").error().context, "b is not a Firn backup");
  EXPECT_EQ(Check("\x28\xb5\x2f\xfd and more").error().context,
            "b is compressed with zstd; decompress it first");
  EXPECT_EQ(Check("\x1f\x8b").error().context, "b is compressed with gzip; decompress it first");
}

TEST(Backup, PropagatesVisitorErrors) {
  class Full final : public BackupReader::Visitor {
    Result<void> OnPart(std::string_view) override { return Error{ErrorCode::kNoSpace, "full"}; }
  };
  Full full;
  BackupReader reader("b", full);
  EXPECT_EQ(Read(Joined(Pieces(kFiles, 100)), reader).error().code, ErrorCode::kNoSpace);
}

const char* NameOf(const std::string& piece) {
  if (piece.starts_with(kBackupMagic)) {
    return "head";
  }
  switch (static_cast<BackupBlock>(piece.at(8))) {
    case BackupBlock::kFile: return "file";
    case BackupBlock::kPart: return "part";
    case BackupBlock::kEnd: return "end";
  }
  return "";
}

// "backup parts=5", then a line "name content" for each file.
std::string Example(const golden::Command& command) {
  std::vector<File> files;
  for (const std::string& line : command.input) {
    std::istringstream words(line);
    File& file = files.emplace_back();
    words >> file.first >> file.second;
  }
  std::string text;
  for (const std::string& piece : Pieces(files, std::stoul(command.Get("parts")))) {
    text += NameOf(piece) + ("\n" + golden::HexDump(piece));
  }
  return text;
}

TEST(Backup, MatchesTheDocumentation) {
  golden::RunFile("docs/internals/format/backup.md", Example);
}

}  // namespace
}  // namespace firn
