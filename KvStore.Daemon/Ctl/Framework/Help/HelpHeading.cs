namespace KvStore.Daemon.Ctl.Framework.Help;

/// <summary>The headings under which the help lists commands, in their order.</summary>
internal enum HelpHeading
{
    Commands,
    Data,
    Services,
    Cluster,
    Backups,
    Tokens,
    Diagnosis,
    Emergencies,
    Other,
}
