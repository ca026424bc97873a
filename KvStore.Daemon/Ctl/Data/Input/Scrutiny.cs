namespace KvStore.Daemon.Ctl.Data.Input;

/// <summary>Which files <see cref="FileDoubts"/> doubts. Each level includes those before it.</summary>
internal enum Scrutiny
{
    /// <summary>Git tracks the file, so only damage counts.</summary>
    Tracked,

    /// <summary>The file may also be a stray one, such as a swap file or a local .env.</summary>
    Untracked,

    /// <summary>Also what is often meant: secrets in clear text, and JSON with comments.</summary>
    Strict,
}
