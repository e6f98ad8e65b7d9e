import { describeLossyNetwork } from "./lossy-network.ts";

describeLossyNetwork(6);
