using System.Globalization;
using System.Reflection;
using System.Runtime.CompilerServices;

namespace KvStore.Tests.Releases;

/// <summary>Lists what a program can use of an assembly, one fact on each line. Adding a member only adds lines.</summary>
internal static class PublicApi
{
    private const BindingFlags Declared = BindingFlags.Public | BindingFlags.Instance | BindingFlags.Static | BindingFlags.DeclaredOnly;

    public static IEnumerable<string> Of(Assembly assembly) => assembly.GetExportedTypes()
        .Where(type => !type.Name.Contains('<'))
        .SelectMany(LinesOfType).Distinct().Order(StringComparer.Ordinal);

    private static IEnumerable<string> LinesOfType(Type type)
    {
        // The name leaves out the project, as in "KvStore.Protocol.".
        var name = type.FullName!.Split('.', 3)[^1];
        yield return $"{name} is {(type.IsEnum ? "enum" : type.IsValueType ? "struct" : type.IsInterface ? "interface" : "class")}";
        foreach (var implemented in type.GetInterfaces().Where(_ => !type.IsEnum)) yield return $"{name} implements {NameOf(implemented)}";
        var members = type.GetMembers(Declared).Where(member => !IsGeneratedForRecord(member));
        foreach (var member in members)
            foreach (var line in LinesOf(member)) yield return $"{name}: {line}";
    }

    private static bool IsGeneratedForRecord(MemberInfo member) =>
        member is MethodInfo { Name: "<Clone>$" or "Equals" or "GetHashCode" or "ToString" or "op_Equality" or "op_Inequality" };

    private static IEnumerable<string> LinesOf(MemberInfo member) => member switch
    {
        FieldInfo { IsSpecialName: true } => [],
        FieldInfo { DeclaringType.IsEnum: true } field => [$"{field.Name} = {Literal(field.GetRawConstantValue())}"],
        FieldInfo field => [$"{(field.IsLiteral ? "const " : field.IsStatic ? "static " : "")}{NameOf(field.FieldType)} {field.Name}"],
        ConstructorInfo constructor => [$"new({ParametersOf(constructor)})"],
        PropertyInfo property =>
            property.GetAccessors()
            .Select(accessor => $"{StaticOf(accessor)}{NameOf(property.PropertyType)} {property.Name} {KindOf(accessor)}"),
        MethodInfo method when !method.IsSpecialName || method.Name.StartsWith("op_", StringComparison.Ordinal) =>
            [$"{StaticOf(method)}{NameOf(method.ReturnType)} {method.Name}({ParametersOf(method)})"],
        _ => [],
    };

    private static string StaticOf(MethodInfo method) => method.IsStatic ? "static " : "";

    private static string KindOf(MethodInfo accessor) => accessor.ReturnType != typeof(void) ? "get"
        : accessor.ReturnParameter.GetRequiredCustomModifiers().Contains(typeof(IsExternalInit)) ? "init" : "set";

    private static string ParametersOf(MethodBase method) => (method.IsDefined(typeof(ExtensionAttribute)) ? "this " : "") + string.Join(
        ", ",
        method.GetParameters().Select(
            parameter => $"{PassingOf(parameter)}{NameOf(parameter.ParameterType)} {parameter.Name}{(parameter.IsOptional ? "?" : "")}"));

    private static string PassingOf(ParameterInfo parameter) =>
        !parameter.ParameterType.IsByRef ? "" : parameter.IsOut ? "out " : parameter.IsIn ? "in " : "ref ";

    private static string Literal(object? value) => Convert.ToString(value, CultureInfo.InvariantCulture) ?? "";

    private static string NameOf(Type type) => type.IsByRef ? NameOf(type.GetElementType()!)
        : type.IsGenericType ? $"{type.Name.Split('`')[0]}<{string.Join(", ", type.GetGenericArguments().Select(NameOf))}>" : type.Name;
}
