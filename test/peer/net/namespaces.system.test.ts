import { describeLossyNetwork } from "./lossy-network.js";

describeLossyNetwork(6);
