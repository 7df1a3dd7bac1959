// SPDX-License-Identifier: Apache-2.0
#include "lifetime.h"

#include <map>

#include "env/posix_file_system.h"
#include "gil.h"

namespace firn::python {
namespace {

// The last writer of each canonical path.
std::map<std::string, std::weak_ptr<Lifetime>>& Writers() {
  static std::map<std::string, std::weak_ptr<Lifetime>> writers;
  return writers;
}

std::string CanonicalPathOf(const std::string& directory) {
  return WithoutGil([&] { return PosixFileSystem()->CanonicalPath(directory); });
}

}  // namespace

Lifetime::~Lifetime() {
  WithoutGil([this] { database_.reset(); });
}

void Lifetime::RegisterWriter(const std::string& directory, std::weak_ptr<const void> handle) {
  const std::string path = CanonicalPathOf(directory);
  handle_ = std::move(handle);
  std::erase_if(Writers(), [](const auto& writer) { return writer.second.expired(); });
  Writers()[path] = weak_from_this();
}

void Lifetime::CloseAbandoned(const std::string& directory) {
  const auto found = Writers().find(CanonicalPathOf(directory));
  const auto writer = found != Writers().end() ? found->second.lock() : nullptr;
  if (writer != nullptr && writer->handle_.expired() && !writer->is_used_without_handle_) {
    // Ignores errors, like the destructor of the last reference.
    WithoutGil([&] { static_cast<void>(writer->database_->Close()); });
  }
}

}  // namespace firn::python
