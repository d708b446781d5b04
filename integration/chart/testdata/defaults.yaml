# The defaults: one pod.
{}
