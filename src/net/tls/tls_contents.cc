// SPDX-License-Identifier: Apache-2.0
#include "net/tls/tls_contents.h"

#include "base/check.h"
#include "env/text_file.h"

namespace firn::net {

Result<TlsContents> ReadTlsFiles(const TlsFiles& files) {
  const auto read = [](const std::string& path) -> Result<std::string> {
    if (path.empty()) {
      return std::string();
    }
    Result<std::string> text = ReadTextFile(path);
    if (!text) {
      return Error{ErrorCode::kIo, text.error().context};
    }
    return text;
  };
  TlsContents contents;
  FIRN_TRY_ASSIGN(contents.key, read(files.key));
  FIRN_TRY_ASSIGN(contents.certificate, read(files.certificate));
  FIRN_TRY_ASSIGN(contents.authority, read(files.authority));
  return contents;
}

}  // namespace firn::net
