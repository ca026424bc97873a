namespace KvStore.Daemon.Ctl.Framework.Children;

/// <summary>The editor has ended with a status other than 0.</summary>
internal sealed class EditorException(Editor editor, ChildExit exit) : IOException(
    $"the editor '{editor.Command}' has failed with status {exit.Code}, so nothing was changed. "
    + "EDITOR names another one")
{
    /// <summary>The signal that ended the editor, or 0. Its shell reports a signal as 128 plus the number.</summary>
    public int Signal { get; } = Math.Max(0, exit.Code - 128);
}
