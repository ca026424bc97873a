using KvStore.Core.Io;

namespace KvStore.Core.Storage.Table;

/// <summary>
/// A table could not be written for lack of space. No manifest names it yet, so it is given up, and may be written again when there is space.
/// </summary>
internal sealed class OutOfSpaceException(DiskException cause) : Exception(cause.Message, cause);
